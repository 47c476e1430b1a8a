package credit

import (
	"fmt"
	"time"

	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// resetLog counts the resets of customers' counts in one period of a quota. The count is a part of a threshold event's ID, so a
// reset arms the thresholds again. Each reset is stored as a sent event is, and is pruned and restored with those.
type resetLog struct {
	state  *control.State
	policy *config.Policy
	end    time.Time
}

func (l resetLog) key(customer, quota string, n int) string {
	return fmt.Sprintf("%sreset/%s/%s/%d/%d", stored.SentPrefix, customer, quota, l.end.Unix(), n)
}

// under returns a customer's resets under one name of the quota.
func (l resetLog) under(customer, quota string) (n int) {
	for l.state.Get(l.key(customer, quota, n)).Value != "" {
		n++
	}
	return n
}

func (l resetLog) total(customer string) int {
	n := l.under(customer, l.policy.Name)
	for _, name := range l.policy.FormerNames {
		n += l.under(customer, name)
	}
	return n
}

// next returns the entry that records one more reset.
func (l resetLog) next(customer string) (key, value string) {
	return l.key(customer, l.policy.Name, l.under(customer, l.policy.Name)), stored.SentValue(l.end)
}
