package stored

import (
	"slices"
	"testing"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

func TestReplanned(t *testing.T) {
	now := time.Unix(1e9, 0)
	free := Customer{}.WithPlan("free", now)
	f := func(was, next Customer, want string) {
		t.Helper()
		expect(t, "replanned", Replanned([]control.Change{{Key: CustomerPrefix + "acme", Old: was.Encode(), New: next.Encode()}}), want)
	}
	f(free, free.WithPlan("gold", now), "[acme from free to gold]")
	f(free.Delete(now).WithPlan("gold", now), free, "[acme from gold to free]")
	f(free, free.WithPlan("", now), "[acme from free to no plan]")
	f(free.WithPlan("gold", now).WithPlan("free", now), free, "[]")
	f(free, free.Delete(now), "[acme from free to no plan (deleted until you create it again)]")
	f(Customer{}, free, "[acme from no plan to free]")
	f(free.WithNext("gold", now), free, "[acme from free (then gold at 2001-09-09T01:46:40Z) to free]")
}

func TestRevivalOfWhatARestoreHasKept(t *testing.T) {
	w := newWorld(t)
	backup := w.shutOut()
	w.put("newcomer", Customer{}.WithPlan("free", w.now)) // no revert brings it back
	w.restore(backup)
	history := w.store.State().History()
	kept := history[slices.IndexFunc(history, func(c *control.Commit) bool { return c.Action == control.KeepAction })]
	f := func(now time.Time, removed ...string) {
		t.Helper()
		r, err := RevivalOf(w.store.State(), kept, now)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, "customers", r.Customers, "[the customer gone the customer late]")
		expect(t, "keys", r.Keys, "[the key "+idOf("leaked")+" of acme]")
		if slices.Sort(removed); !slices.Equal(r.Removed, removed) {
			t.Errorf("removes %v, want %v", r.Removed, removed)
		}
	}
	f(w.now, idOf("second"), idOf("third"))
	f(w.now.Add(day), idOf("third"))
}

func TestKeysThatGainRightsAreNamed(t *testing.T) {
	hash := customer.HashOf("secret")
	wide := Key{Hash: hash[:], Customer: "acme", Scopes: []string{"write"}}
	for _, narrow := range []Key{{Hash: hash[:]}, {Hash: hash[:], Scopes: wide.Scopes, Expires: 2e9}} {
		names := func(was, next Key) []string {
			return Readmitted([]control.Change{{Key: KeyPrefix + hash.ID(), Old: was.Encode(), New: next.Encode()}}, time.Unix(1e9, 0))
		}
		expect(t, "widened", names(narrow, wide), "[the key "+hash.ID()+" of acme]")
		expect(t, "narrowed", names(wide, narrow), "[]")
	}
}
