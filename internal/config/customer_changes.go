package config

import "strings"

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
