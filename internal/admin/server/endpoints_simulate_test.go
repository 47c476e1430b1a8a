package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

func (*gateway) Simulate(_ context.Context, _ string, limit, burst int64, last time.Duration) (any, error) {
	return fmt.Sprint(limit, burst, last), nil
}

func TestSimulateBody(t *testing.T) {
	for body, want := range map[string]string{
		`{}`:                                "0 0 1h",
		`{"limit":5,"burst":7,"minutes":2}`: "5 7 2m",
		`{"limit":0}`:                       "limit must be between 1 and",
		`{"minutes":61}`:                    "minutes must be between 1 and 60",
		`{"limt":1}`:                        "unknown field",
	} {
		w := ask(open().Handler(), "POST /api/v1/policies/p/simulate", body, asJSON)
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %s", body, w.Body)
		}
	}
}
