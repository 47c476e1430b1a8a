package lint

import (
	"slices"
	"testing"

	"weir/internal/config"
)

func TestRenamedCustomers(t *testing.T) {
	keyed := func(name string) config.Customer {
		return config.Customer{Name: name, Keys: []config.CustomerKey{{SHA256: "ab"}}}
	}
	before := &config.Config{Customers: []config.Customer{keyed("acme")}}
	for _, c := range []struct {
		customers []config.Customer
		want      []string
	}{
		{[]config.Customer{keyed("globex")}, []string{"the customer globex has an API key of the removed customer acme"}},
		{[]config.Customer{keyed("acme")}, nil},
		{[]config.Customer{{Name: "acme"}, keyed("globex")}, nil},
		{[]config.Customer{{Name: "globex"}}, nil},
	} {
		if got := RenamedCustomers((&config.Config{Customers: c.customers}), before.KeyOwners()); !slices.EqualFunc(got, c.want, says) {
			t.Errorf("%v: got %v", c.customers, got)
		}
	}
}
