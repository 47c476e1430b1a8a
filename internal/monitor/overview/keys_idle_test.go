package overview

import (
	"testing"

	"weir/gateway/policy"
)

func TestQuietKeyOfAQuotaIsNotDroppedAsIdle(t *testing.T) {
	listed := [][]policy.Activity{{{Key: "acme", IsIdle: true}}}
	if got := mergeActivity(listed, []policy.Activity{{Key: "acme"}}); len(got) != 1 || got[0].IsIdle {
		t.Errorf("merged to %+v, want one key that isn't idle", got)
	}
}
