package credit

import (
	"testing"

	"weir/gateway/policy"
	"weir/internal/config"
	"weir/internal/customer"
)

func TestThresholdIsReachedAtItsUnit(t *testing.T) {
	for _, c := range []struct {
		limit, spentAtTopUp, first int64
		share                      config.Percent
	}{
		{limit: 100, share: 0.07, first: 7},
		{limit: 1, share: 0.8, first: 1},
		{limit: customer.MaxLimit, share: 1, first: customer.MaxLimit},
		{limit: 1100, spentAtTopUp: 1000, share: 0.8, first: 1080},
		{limit: 10, spentAtTopUp: 30, share: 0.8, first: 10},
	} {
		for _, spent := range []int64{c.first - 1, c.first} {
			b := policy.Balance{Limit: c.limit, Spent: spent, Credit: customer.Credit{Checkpoint: customer.Checkpoint{Spent: c.spentAtTopUp}}}
			if got := hasUsed(b, c.share); got != (spent == c.first) {
				t.Errorf("%+v with %d spent: reached is %v", c, spent, got)
			}
		}
	}
}

func TestTentativeNoticeNeedsTwoSearchesInARow(t *testing.T) {
	var f thresholdFinder
	for i, want := range []int{0, 0, 0, 1} {
		due := []threshold{{tentative: true}}
		if i == 1 {
			due = nil
		}
		if got := len(f.confirmed(due)); got != want {
			t.Errorf("search %d confirms %d notices, want %d", i, got, want)
		}
	}
}

func TestThresholdEventHasTheFinalCostsOfEndedRequests(t *testing.T) {
	f := withSettledCredit(t)
	resets := resetLog{state: f.state(), policy: f.allowances.quotas()["credit"].Config()}
	balance := policy.Balance{Limit: 20, Spent: 12 + 12 + 5}
	reserved := policy.Reserved{Running: 5, Ended: 5}
	due := f.thresholdsOf(f.directory.Customer("acme"), balance, reserved, resets, []config.Percent{0.8, 1})
	if len(due) != 1 {
		t.Fatalf("%d events are due, but only 80%% is certain", len(due))
	}
	if data := due[0].Data; data["used"] != int64(24) || data["remaining"] != int64(0) {
		t.Errorf("the event has %v, want 24 used and 0 remaining", data)
	}
}
