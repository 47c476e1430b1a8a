package customers

import (
	"fmt"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/internal/customer"
)

// This file reports the balances that may be too low, because a gateway was lost while the customer's limit changed.

func raises(next customer.Checkpoint, c customer.Credit) bool {
	return c.Number > 0 && next.Base > c.Base
}

// mayHoldEstimates reports whether a count may include the estimates of a lost gateway as if they were final.
// A gateway that has crashed and returned leaves no other trace than its open tally.
func (k *Checkpoints) mayHoldEstimates(q policy.CustomerQuota, c customer.Credit) bool {
	hasEstimates := func(t customer.LateTally) bool { return t.Open > 0 }
	return k.notices.lost.mayCorrect(q.Config()) || slices.ContainsFunc(c.Late, hasEstimates)
}

// doubtsOf returns a warning for each of a customer's balances that has come into doubt after a time.
func doubtsOf(c *customer.Customer, since time.Time) (warnings []string) {
	for _, credit := range c.Credits {
		if at := credit.Doubted(); at.After(since) && !credit.EndedBy(time.Now()) {
			warnings = append(warnings, fmt.Sprintf("the %s balance may be too low: a gateway was lost or slow to answer while the limit "+
				"changed at about %s, so requests that were running then may have been charged to top-ups; compare the balance with the "+
				"customer's usage, and add a top-up for any difference", credit.Policy, at.UTC().Format("2006-01-02 15:04 MST")))
		}
	}
	return warnings
}

// doubtWarnings names the customers for which doubtsOf has a warning.
func doubtWarnings(customers []*customer.Customer, since time.Time) []string {
	var names []string
	for _, c := range customers {
		if !c.Deleted && doubtsOf(c, since) != nil {
			names = append(names, c.Name)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("the top-up balances of %s may be too low, because a gateway was lost or slow to answer while "+
		"their limits changed: weir customers list shows a warning for each affected customer", some(names))}
}
