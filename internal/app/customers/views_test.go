package customers

import (
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/customer"
)

func TestListOfCustomers(t *testing.T) {
	f := withAcme(t)
	f.create("beta", "pro")
	f.create("gone", "pro")
	f.send("DELETE "+customersPath+"/gone", "", 200)
	f.send(changeAcme, `{"suspended":true}`, 200)
	for query, want := range map[string]struct {
		names, next string
		total       int
	}{
		"":                   {"acme beta listed", "", 3},
		"limit=2":            {"acme beta", "beta", 3},
		"limit=2&after=beta": {"listed", "", 3},
		"plan=pro":           {"beta", "", 1},
		"suspended=true":     {"acme", "", 1},
		"search=IST":         {"listed", "", 1},
	} {
		page := call[api.CustomerPage](f, "GET "+customersPath+"?"+query, "", 200)
		var names []string
		for _, c := range page.Customers {
			names = append(names, c.Name)
		}
		if strings.Join(names, " ") != want.names || page.Next != want.next || page.Total != want.total {
			t.Errorf("%q: %q, next %q, total %d; want %+v", query, names, page.Next, page.Total, want)
		}
	}
}

func TestListOfKeysHasEachKeyOnce(t *testing.T) {
	f := withAcme(t)
	f.send(importKeys, table("acme", 3), 200)
	own := []string{idOf(importedKey(0)), idOf(importedKey(1)), idOf(importedKey(2))}
	all := append([]string{idOf(fileKey)}, own...)
	expect := func(query string, want ...string) {
		t.Helper()
		var ids []string
		for after := ""; ; {
			page := call[api.APIKeyPage](f, "GET "+keysPath+"?limit=2&after="+after+query, "", 200)
			for _, k := range page.Keys {
				ids = append(ids, k.ID)
			}
			if after = page.Next; after == "" {
				break
			}
		}
		if !slices.Equal(ids, slices.Sorted(slices.Values(want))) {
			t.Errorf("%q: %q, want %q in order", query, ids, want)
		}
	}
	expect("", all...)
	f.send(revoke(idOf(fileKey)), "", 200) // now the file and the store both have it
	expect("", all...)
	expect("&state=revoked", idOf(fileKey))
	expect("&customer=acme", own...)
	expect("&search=LISTED", idOf(fileKey))
	f.refuses("GET "+keysPath+"?customer=nobody", "", 404, "no customer")
}

func TestCustomerIsShownWithoutItsBill(t *testing.T) {
	f := withAcme(t)
	f.send(importKeys, table("acme", maxShownKeys+1), 200)
	f.send(revoke(f.directory.KeysOf("acme")[0]), "", 200)
	got := call[api.CustomerDetails](f, "GET "+customersPath+"/acme", "", 200)
	hasRevoked := slices.ContainsFunc(got.Keys, func(k api.APIKey) bool { return k.State != api.KeyActive })
	if got.KeyCount != maxShownKeys+1 || len(got.Keys) != maxShownKeys || hasRevoked {
		t.Errorf("%d of %d keys are shown, want the %d that work", len(got.Keys), got.KeyCount, maxShownKeys)
	}
	if !strings.Contains(got.Bill.Error, "the usage store is down") || got.Bill.Complete {
		t.Errorf("the bill is %+v", got.Bill)
	}
	f.refuses("GET "+customersPath+"/nobody", "", 404, "no customer")
}

func TestMatchesAreRankedBeforeTheyAreCut(t *testing.T) {
	var found []*customer.Customer
	for _, name := range []string{"A-17", "a-17", "a-1700", "a-171", "ba-17", "bba-17"} {
		found = append(found, &customer.Customer{Name: name})
	}
	var got []string
	for _, c := range bestMatches(found, "a-17", 5) {
		got = append(got, c.Name)
	}
	if want := []string{"a-17", "A-17", "a-171", "a-1700", "ba-17"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
