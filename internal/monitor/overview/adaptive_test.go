package overview

import (
	"testing"

	"weir/gateway/policy"
)

func TestStatusNamesTheLowestAdaptiveLimit(t *testing.T) {
	f := facts{
		lowered: map[string]policy.Adaptation{"search": {Limit: 10, Factor: 0.5, Signal: "cpu"}},
		others: map[string]*traffic{
			"b": {Lowered: map[string]policy.Adaptation{"search": {Limit: 5, Factor: 0.25, Signal: "latency", Pool: "api"}}},
		},
	}
	f.judgeAdaptive()
	expect(t, "1 At b, it currently allows 25% of its limit (5 per window), lowered by the latency of pool api.", len(f.found), f.found[0].Why)
}
