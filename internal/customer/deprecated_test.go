package customer

import (
	"maps"
	"slices"
	"testing"
)

func TestDeprecatedViewsOfTheDirectory(t *testing.T) {
	var d Directory
	monthly := []Limit{{Policy: "monthly"}}
	d.PutCustomer(&Customer{Name: "acme", Limits: monthly})
	d.PutCustomer(&Customer{Name: "gone", Limits: monthly, Deleted: true})
	d.PutCustomer(&Customer{Name: "both"})
	d.SetFile([]*Customer{{Name: "both", Limits: monthly}, {Name: "listed"}}, nil)
	if got := d.LimitedPolicies(); !maps.Equal(got, map[string]int{"monthly": 2}) {
		t.Errorf("the limited policies are %v", got)
	}
	if got := d.Shadowed(); !slices.Equal(got, []string{"both"}) {
		t.Errorf("the shadowed customers are %v", got)
	}
}
