package gateway

import (
	"strings"
	"testing"

	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/base/budget"
)

func TestNoteShortage(t *testing.T) {
	for name, tt := range map[string]struct {
		denied int
		cause  verdict.Cause
		want   string
	}{
		"refused":       {denied: 2000, cause: verdict.NoMemory.Cause, want: "more memory"},
		"named pool":    {denied: 2000, cause: verdict.NoMemory.Cause, want: "Pool hung holds the most"},
		"parsed body":   {denied: 200, cause: recode.NoRoom.Cause, want: "node.json_memory"},
		"served anyway": {denied: 2000},
		"full queue":    {},
	} {
		var g Gateway
		var x exchange
		hung := g.memory.Account(budget.Owner{Pool: "hung"})
		g.memory.Configure(budget.Limits{All: 1000, Documents: 100}, []*budget.Account{hung})
		x.claim.Open(hung, budget.Forced)
		x.claim.Hold(10, budget.Normal)
		x.claim.Hold(tt.denied, budget.Normal|budget.Document)
		x.relay.Reason = verdict.QueueFull
		x.relay.Cause = tt.cause
		g.noteShortage(&x, 1)
		got := ""
		for _, s := range g.shortages.Current(1) {
			got += s.Summary
		}
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: the status says %q, want %q", name, got, tt.want)
		}
	}
}
