package cli

import (
	"strings"
	"testing"

	"weir/gateway/explain"
)

func TestExplainPassBesideARejectingListener(t *testing.T) {
	var out strings.Builder
	err := printExplanation(&out, &explain.Explanation{Verdict: "pass", DeniedBy: []string{"office"}})
	if got := out.String(); err != nil || strings.Contains(got, "denied") || !strings.Contains(got, "only requests sent to office") {
		t.Errorf("got %q, %v", got, err)
	}
}
