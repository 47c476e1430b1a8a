package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxListed bounds the warnings of one kind about an edit.
const maxListed = 20

// keyOwnerDigits is how much of an API key's hash identifies it in [Config.KeyOwners].
const keyOwnerDigits = 16

// KeyOwners returns the name of the customer for the start of each API key's hash.
func (c *Config) KeyOwners() map[string]string {
	owners := map[string]string{}
	for i := range c.Customers {
		for _, k := range c.Customers[i].Keys {
			owners[strings.ToLower(k.SHA256[:min(len(k.SHA256), keyOwnerDigits)])] = c.Customers[i].Name
		}
	}
	return owners
}

// RenamedCustomers warns about the earlier [Config.KeyOwners] that c lacks, if one of their API keys now belongs to another customer.
func (c *Config) RenamedCustomers(earlier map[string]string) (warnings Faults) {
	if len(earlier) == 0 {
		return nil
	}
	exists := namesOf(c.Customers, func(c *Customer) string { return c.Name })
	newOwners := map[string]string{}
	for key, owner := range c.KeyOwners() {
		if former := earlier[key]; former != "" && !exists.has(former) {
			newOwners[former] = max(newOwners[former], owner) // The result must not depend on the order of the map.
		}
	}
	for _, former := range slices.Sorted(maps.Keys(newOwners))[:min(len(newOwners), maxListed)] {
		message := fmt.Sprintf("the customer %s has an API key of the removed customer %s, but not its quota counters, usage or "+
			"invoices: restore the name %[2]s to keep them", newOwners[former], former)
		warnings = append(warnings, Fault{Message: message})
	}
	return warnings
}
