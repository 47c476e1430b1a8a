package server_test

import (
	"fmt"
	"strings"
	"testing"
)

func (*gateway) Status() any  { return "well" }
func (*gateway) Traffic() any { return "calm" }

func (*gateway) Keys(policy string, fullest bool, limit int) (any, []string, error) {
	return fmt.Sprintln(policy, fullest, limit), []string{"a", "b"}, nil
}

func TestKeysQuery(t *testing.T) {
	for query, want := range map[string]string{
		"": `a, b " false 100`, "policy=p&sort=used&limit=3": "p true 3",
		"sort=name": "refused or used", "limit=0": "at least 1", "limit=-1": "whole number", "key=k": "Unknown query parameter",
	} {
		w := ask(open().Handler(), "GET /api/v1/keys?"+query, "")
		if got := fmt.Sprintln(w.Header().Get("Weir-Unreachable"), w.Body); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
