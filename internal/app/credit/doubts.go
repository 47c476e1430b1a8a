package credit

import (
	"fmt"
	"slices"
	"time"

	"weir/internal/customer"
)

// This file reports the balances that may be wrong, because a gateway was lost while the customer's limit changed.

// doubtsOf returns a warning for each of a customer's balances that has come into doubt after a time.
func doubtsOf(c *customer.Customer, since time.Time) (warnings []string) {
	for _, credit := range c.Credits {
		if at := credit.Doubted().UTC(); at.After(since) && !credit.EndedBy(time.Now()) {
			warnings = append(warnings, fmt.Sprintf("the %s balance may be wrong, because a gateway was lost at about %s, during a change of the limit: "+
				"compare it with your servers' records, and add any missing units unless a top-up has already corrected them",
				credit.Policy, at.Format("2006-01-02 15:04 MST")))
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
	return []string{fmt.Sprintf("the top-up balances of %s may be wrong, because a gateway was lost while "+
		"their limits changed: weir customers list shows a warning for each affected customer", some(names))}
}
