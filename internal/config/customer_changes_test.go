package config

import (
	"slices"
	"testing"
)

func TestRenamedCustomers(t *testing.T) {
	keyed := func(name string) Customer { return Customer{Name: name, Keys: []CustomerKey{{SHA256: "ab"}}} }
	before := &Config{Customers: []Customer{keyed("acme")}}
	for _, c := range []struct {
		customers []Customer
		want      []string
	}{
		{[]Customer{keyed("globex")}, []string{"the customer globex has an API key of the removed customer acme"}},
		{[]Customer{keyed("acme")}, nil},
		{[]Customer{{Name: "acme"}, keyed("globex")}, nil},
		{[]Customer{{Name: "globex"}}, nil},
	} {
		if got := (&Config{Customers: c.customers}).RenamedCustomers(before.KeyOwners()); !slices.EqualFunc(got, c.want, says) {
			t.Errorf("%v: got %v", c.customers, got)
		}
	}
}
