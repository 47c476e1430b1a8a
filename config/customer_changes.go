package config

import (
	"fmt"
	"slices"
)

// CustomersWithRemovedKeys names the first few of c's customers who have an API key that next lacks, or returns "".
func (c *Config) CustomersWithRemovedKeys(next *Config) string {
	kept := map[string]bool{}
	for i := range next.Customers {
		for _, k := range next.Customers[i].Keys {
			kept[k.SHA256] = true
		}
	}
	var names []string
	for i := range c.Customers {
		if slices.ContainsFunc(c.Customers[i].Keys, func(k CustomerKey) bool { return !kept[k.SHA256] }) {
			names = append(names, c.Customers[i].Name)
		}
	}
	return firstFew(names)
}

// RenamedCustomers warns about the customers of previous that c lacks, if one of their API keys now belongs to another customer.
func (c *Config) RenamedCustomers(previous *Config) (warnings Faults) {
	exists, owners := map[string]bool{}, map[string]string{}
	for i := range c.Customers {
		exists[c.Customers[i].Name] = true
		for _, k := range c.Customers[i].Keys {
			owners[k.SHA256] = c.Customers[i].Name
		}
	}
	for i := range previous.Customers {
		was := &previous.Customers[i]
		moved := slices.IndexFunc(was.Keys, func(k CustomerKey) bool { return owners[k.SHA256] != "" })
		if !exists[was.Name] && moved >= 0 && len(warnings) < maxOpenings {
			warnings = append(warnings, Fault{Message: fmt.Sprintf("the customer %s has an API key of the removed customer %s, but not its "+
				"quota counters, usage or invoices: restore the name %[2]s to keep them", owners[was.Keys[moved].SHA256], was.Name)})
		}
	}
	return warnings
}
