package customer

import (
	"testing"
	"time"
)

func TestEndsFollowEveryChange(t *testing.T) {
	var d Directory
	end := time.Unix(1_800_000_000, 0)
	expect := func(after string, customers, keys int) {
		t.Helper()
		gotCustomers := len(d.WithTemporaryLimits())
		gotKeys := len(d.ExpiredKeys(end.Add(-time.Hour), end))
		if gotCustomers != customers || gotKeys != keys {
			t.Errorf("after %s, %d customers and %d keys have an end, want %d and %d", after, gotCustomers, gotKeys, customers, keys)
		}
	}
	temporary := []Limit{{Policy: "calls", Until: end}}
	key := KeySpec{Hash: HashOf("secret"), Customer: "acme", Expires: end}

	d.SetFile([]*Customer{{Name: "acme", Limits: temporary}, {Name: "globex", Limits: []Limit{{Policy: "calls"}}}}, []KeySpec{key})
	expect("the first file", 1, 1)
	d.PutKey(KeySpec{Hash: key.Hash, Customer: "acme"})
	expect("a stored key without an end", 1, 0)
	d.RemoveKey(key.Hash.ID())
	expect("its removal", 1, 1)
	d.SetFile(nil, nil)
	expect("an empty file", 0, 0)
	d.PutCustomer(&Customer{Name: "acme", Limits: temporary})
	d.PutKey(key)
	expect("a stored customer", 1, 1)
	key.Revoked = true
	d.PutKey(key)
	d.PutCustomer(&Customer{Name: "acme", Limits: temporary, Deleted: true})
	expect("its deletion", 0, 0)
	if n := len(d.ending.keys); n != 0 {
		t.Errorf("%d keys are still listed, want none", n)
	}
}
