package cli

import (
	"testing"

	"weir/internal/admin/api"
)

func TestAMoveWithADateIsScheduled(t *testing.T) {
	for from, want := range map[string]string{
		"":    "customers moved from free to pro: 2",
		"14d": "customers scheduled to move from free to pro: 2",
	} {
		request := api.PlanMoveRequest{Name: "free", Body: api.PlanMove{To: "pro", From: from}}
		if got := moveSummary(request, 2); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
