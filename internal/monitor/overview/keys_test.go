package overview

import (
	"testing"

	"weir/gateway/policy"
)

func TestUseIsNotScaledUpFromSeconds(t *testing.T) {
	for want, c := range map[string]struct {
		window    float64 // seconds
		remaining policy.Remainder
	}{
		"0.6 false \n": {60, 2},
		"1 true The limit is used up, and is fully available again in": {3600, 0},
		"0.3 false \n": {1, 0},
	} {
		a := policy.Activity{Mode: "enforce", Algorithm: "token_bucket", Limit: 5, Burst: 5, Cost: 1, Spent1m: 1.5}
		a.PerSecond = 5 / c.window
		a.Remaining = c.remaining
		a.Recent = policy.Recent{Allowed: 3, Seconds: 2}
		k := judgeKeys([]policy.Activity{a}, nil, noon)[0]
		expect(t, want, k.Used, k.UsedUp, k.Advice)
	}
}
