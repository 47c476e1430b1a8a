package lint

import (
	"fmt"
	"maps"
	"slices"

	"weir/internal/config"
)

// maxListed bounds the warnings of one kind about an edit.
const maxListed = 20

// RenamedCustomers warns about the earlier [config.Config.KeyOwners] that c lacks, if one of their API keys now belongs to another customer.
func RenamedCustomers(conf *config.Config, earlier map[string]string) (warnings config.Faults) {
	c := linter{conf}
	if len(earlier) == 0 {
		return nil
	}
	exists := namesOf(c.Customers, func(c *config.Customer) string { return c.Name })
	newOwners := map[string]string{}
	for key, owner := range c.KeyOwners() {
		if former := earlier[key]; former != "" && !exists.has(former) {
			newOwners[former] = max(newOwners[former], owner) // The result must not depend on the order of the map.
		}
	}
	for _, former := range slices.Sorted(maps.Keys(newOwners))[:min(len(newOwners), maxListed)] {
		message := fmt.Sprintf("the customer %s has an API key of the removed customer %s, but not its quota counters, usage or "+
			"invoices: restore the name %[2]s to keep them", newOwners[former], former)
		warnings = append(warnings, config.Fault{Message: message})
	}
	return warnings
}
