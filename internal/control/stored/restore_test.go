package stored

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/control"
	"weir/internal/customer"
)

func idOf(secret string) string { return customer.HashOf(secret).ID() }

// shutOut stores three customers and a key, and returns a backup of that. It then suspends one customer, deletes another, and
// rotates the key twice, with an hour of overlap.
func (w *world) shutOut() *control.Backup {
	for _, name := range []string{"acme", "late", "gone"} {
		w.put(name, Customer{}.WithPlan("free", w.now))
	}
	w.putKey("leaked", Key{Customer: "acme"})
	backup := w.store.State().Backup()
	w.now = w.now.Add(day)
	late := w.customer("late").WithPlan("gold", w.now)
	late.Suspended = true
	w.put("late", late)
	w.put("gone", w.customer("gone").Delete(w.now))
	w.putKey("leaked", Key{Customer: "acme", Expires: w.now.Add(time.Hour).Unix(), ReplacedBy: idOf("second")})
	w.putKey("second", Key{Customer: "acme", Expires: w.now.Add(time.Hour).Unix(), ReplacedBy: idOf("third")})
	w.putKey("third", Key{Customer: "acme"})
	w.now = w.now.Add(time.Minute)
	return backup
}

// admitted lists the customers and keys of shutOut that can call once the overlap is over.
func (w *world) admitted() (names []string) {
	f := Follower{Directory: new(customer.Directory)}
	f.Follow(w.store.State())
	for _, name := range []string{"acme", "late", "gone"} {
		if c := f.Directory.Customer(name); c != nil && !c.Suspended {
			names = append(names, name)
		}
	}
	for _, secret := range []string{"leaked", "second", "third"} {
		if _, result := f.Directory.Peek(secret, w.now.Add(time.Hour)); result == customer.Valid {
			names = append(names, secret)
		}
	}
	return names
}

func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: got %v, want %s", what, got, want)
	}
}

func TestRestoreLetsNobodyInAgain(t *testing.T) {
	w := newWorld(t)
	backup := w.shutOut()
	for range 2 {
		w.restore(backup)
		expect(t, "admitted", w.admitted(), "[acme third]")
		expect(t, "the suspended customer's plan", w.customer("late").Plan(), "free")
	}
}

func TestRestoreCanBeTakenBack(t *testing.T) {
	w := newWorld(t)
	w.put("first", Customer{}.WithPlan("free", w.now))
	early := w.store.State().Backup()
	unrestricted := w.shutOut()
	latest := w.store.State().Backup()
	w.restore(early)
	expect(t, "before the sign-ups", w.admitted(), "[]")
	w.restore(latest)
	expect(t, "back again", w.admitted(), "[acme third]")
	w.restore(early)
	w.restore(unrestricted)
	expect(t, "late is suspended", w.customer("late").Suspended, "true")
	expect(t, "gone is deleted", w.customer("gone").Deleted, "true")
}

func TestNewerBackupKnowsOfAResumption(t *testing.T) {
	w := newWorld(t)
	w.shutOut()
	older := w.store.State()
	late := w.customer("late")
	late.Suspended = false
	w.put("late", late)
	kept, _ := DecodeCustomer(Keep(older, w.store.State(), w.now)[CustomerPrefix+"late"])
	expect(t, "suspended", kept.Suspended, "false")
}

func TestUndoLetsInOnlyThoseAskedFor(t *testing.T) {
	for _, c := range []struct {
		revive                  Revive
		admitted, stay, readmit string
	}{
		{Revive{}, "[acme third]", "[" + idOf("leaked") + "] [gone late]", "[]"},
		{Revive{Customers: true}, "[acme late gone third]", "[" + idOf("leaked") + "] []", "[the customer gone the customer late]"},
		{Revive{Rotations: true}, "[acme leaked]", "[] [gone late]", "[the key " + idOf("leaked") + " of acme]"},
	} {
		w := newWorld(t)
		backup := w.shutOut()
		commits, _ := w.store.State().Since(backup.Position)
		undone, err := Undo(w.store.State(), commits, c.revive, w.now)
		if err != nil {
			t.Fatal(err)
		}
		w.commit("restore", undone.Values)
		history := w.store.State().History()
		expect(t, "admitted", w.admitted(), c.admitted)
		expect(t, "said to stay", fmt.Sprint(undone.Ended, undone.ShutOut), c.stay)
		expect(t, "said to be let in", Readmitted(history[len(history)-1].Changes, w.now), c.readmit)
	}
}

func TestRestoreElsewhereIsCorrected(t *testing.T) {
	w := newWorld(t)
	backup := w.shutOut()
	known := w.store.State()

	other := newWorld(t) // a gateway that knows only the backup
	other.now = w.now
	other.restore(backup)
	expect(t, "admitted at first", other.admitted(), "[acme late gone leaked]")
	restored := other.store.State()
	customers, _ := ShutOutAgain(known, restored, w.now)
	other.commit(control.KeepAction, customers)
	other.commit(control.KeepAction, EndedKeys(known, restored, w.now))
	expect(t, "admitted", other.admitted(), "[acme third]")

	// A gateway that was down while a customer was resumed must not suspend it again.
	late := w.customer("late")
	late.Suspended = false
	w.put("late", late)
	w.restore(backup)
	customers, _ = ShutOutAgain(known, w.store.State(), w.now)
	expect(t, "suspended again", customers, "map[]")
}
