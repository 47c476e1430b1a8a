package stored

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/internal/control"
	"weir/internal/customer"
)

const day = 24 * time.Hour

// world is a store in memory, with a clock.
type world struct {
	t     rapid.TB
	store *control.Store
	now   time.Time
}

func newWorld(t rapid.TB) *world {
	w := &world{t: t, now: time.Date(2026, 12, 15, 12, 0, 0, 0, time.UTC)}
	keep := func(known, restored *control.State) map[string]string { return Keep(known, restored, w.now) }
	w.store = control.Open(control.Options{Log: slog.New(slog.DiscardHandler), Routine: Holds, Keep: keep})
	return w
}

func (w *world) commit(action string, values map[string]string) {
	edit := func(*control.State) (map[string]string, error) { return values, nil }
	if _, err := w.store.Change(context.Background(), control.Commit{Action: action}, edit); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) restore(b *control.Backup) {
	if _, err := w.store.Restore(context.Background(), control.Commit{}, b); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) customer(name string) Customer { return CustomerIn(w.store.State(), name) }

func (w *world) put(name string, c Customer) {
	w.commit("", map[string]string{CustomerPrefix + name: c.Encode()})
}

func (w *world) putKey(secret string, k Key) {
	hash := customer.HashOf(secret)
	k.Hash = hash[:]
	w.commit("", map[string]string{KeyPrefix + hash.ID(): k.Encode()})
}

// Whatever is undone or restored, an ended key stays ended, past periods stay, and the directory equals one that starts anew.
func TestUndoAndRestoreKeepThePast(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		follower := Follower{Directory: new(customer.Directory)}
		backups := []*control.Backup{w.store.State().Backup()}
		var secrets, ended []string
		for range 25 {
			w.now = w.now.Add(time.Hour)
			state, before := w.store.State(), w.customer("acme")
			switch rapid.IntRange(0, 6).Draw(t, "operation") {
			case 0:
				w.put("acme", before.WithPlan(rapid.SampledFrom([]string{"free", "gold"}).Draw(t, "plan"), w.now))
			case 1:
				if before.Exists() {
					w.put("acme", before.Delete(w.now))
				}
			case 2:
				secrets = append(secrets, fmt.Sprint("key", len(secrets)))
				w.putKey(secrets[len(secrets)-1], Key{Customer: "acme"})
			case 3:
				if len(secrets) > 0 {
					ended = append(ended, rapid.SampledFrom(secrets).Draw(t, "secret"))
					w.putKey(ended[len(ended)-1], rapid.SampledFrom([]Key{
						{Customer: "acme", Revoked: w.now.Unix()}, {Customer: "acme", Expires: w.now.Unix()}}).Draw(t, "end"))
				}
			case 4:
				history := state.History()
				if undone, err := Undo(state, history[rapid.IntRange(0, len(history)).Draw(t, "from"):], Revive{}, w.now); err == nil {
					w.commit("restore", undone.Values)
				}
			case 5:
				backups = append(backups, state.Backup())
			case 6:
				w.restore(backups[rapid.IntRange(0, len(backups)-1).Draw(t, "backup")])
			}

			after := w.customer("acme").History
			added := len(after) - len(before.History)
			same := func(a, b customer.Period) bool { return a.From.Equal(b.From) && a.Plan == b.Plan }
			if added < 0 || added > 1 || !slices.EqualFunc(after[:len(before.History)], before.History, same) || added == 1 && !after[len(after)-1].From.Equal(w.now) {
				t.Fatalf("the history %v became %v", before.History, after)
			}
			fresh := Follower{Directory: new(customer.Directory)}
			fresh.Follow(w.store.State())
			follower.Follow(w.store.State())
			for _, secret := range secrets {
				_, got := follower.Directory.Verify(secret, w.now)
				if _, want := fresh.Directory.Verify(secret, w.now); got != want || got == customer.Valid && slices.Contains(ended, secret) {
					t.Fatalf("%s has the result %d, and %d in a new directory; ended: %v", secret, got, want, ended)
				}
			}
			if err := w.store.State().Backup().Check(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestHistoryIsOrderedAndBounded(t *testing.T) {
	w := newWorld(t)
	c := Customer{}.WithPlan("a", w.now).WithPlan("b", w.now.Add(-5*time.Second)).WithPlan("b", w.now.Add(day))
	if len(c.History) != 2 || !c.History[1].From.After(c.History[0].From) {
		t.Errorf("with a clock that is behind, the history is %v", c.History)
	}
	c = c.WithPlan("c", w.now.Add(300*day)).WithPlan("d", w.now.Add(1000*day))
	var plans []string
	for _, p := range c.History {
		plans = append(plans, p.Plan)
	}
	if got := strings.Join(plans, ""); got != "bcd" { // b applied 800 days ago
		t.Errorf("the plans are %q", got)
	}
}

func TestPrunedKeyStaysEnded(t *testing.T) {
	w := newWorld(t)
	w.put("gone", Customer{}.WithPlan("free", w.now).Delete(w.now))
	w.put("acme", Customer{}.WithPlan("free", w.now))
	w.putKey("generated", Key{Customer: "acme"})
	backup := w.store.State().Backup()
	w.putKey("generated", Key{Customer: "acme", Revoked: w.now.Unix()})
	w.putKey("imported", Key{Customer: "acme", Revoked: w.now.Unix(), Origin: Imported})
	w.putKey("in the file too", Key{Customer: "acme", Revoked: w.now.Unix()})
	file := new(customer.Directory)
	file.SetFile(nil, []customer.KeySpec{{Hash: customer.HashOf("in the file too"), Customer: "acme"}})
	for days, want := range map[int]int{89: 0, 91: 1, 801: 2} {
		if got := Outdated(w.store.State(), file, w.now.Add(time.Duration(days)*day)); len(got) != want {
			t.Errorf("after %d days, these are outdated: %v", days, got)
		}
	}

	w.now = w.now.Add(91 * day)
	w.commit(PruneAction, Outdated(w.store.State(), file, w.now))
	if undone, err := Undo(w.store.State(), w.store.State().History()[3:], Revive{}, w.now); err != nil || len(undone.Values) > 0 {
		t.Errorf("an undo writes %v, %v", undone.Values, err)
	}
	w.restore(backup)
	if k, _ := KeyIn(w.store.State(), customer.HashOf("generated").ID()); !k.EndedBy(w.now) {
		t.Errorf("the backup has revived %+v", k)
	}
}

func TestDamagedEntryAffectsOnlyItself(t *testing.T) {
	w := newWorld(t)
	w.put("acme", Customer{}.WithPlan("free", w.now))
	w.putKey("good", Key{Customer: "acme"})
	w.commit("", map[string]string{KeyPrefix + "0123456789ab": `{"hash": "AAAA"}`, CustomerPrefix + "bad": "{}"})
	f := Follower{Directory: new(customer.Directory)}
	f.Follow(w.store.State())
	if _, result := f.Directory.Verify("good", w.now); result != customer.Valid || len(f.Damaged()) != 2 {
		t.Errorf("the result is %d, and damaged are %v", result, f.Damaged())
	}
}

// BenchmarkStart measures what 100,000 customers with a key each add to a gateway's start.
func BenchmarkStart(b *testing.B) {
	w := newWorld(b)
	for commit := range 20 {
		values := map[string]string{}
		for i := range 5000 {
			name := fmt.Sprint("customer-", commit, "-", i)
			hash := customer.HashOf(name)
			values[CustomerPrefix+name] = Customer{}.WithPlan("free", w.now).Encode()
			values[KeyPrefix+hash.ID()] = Key{Hash: hash[:], Customer: name, Created: w.now.Unix(), Origin: Imported}.Encode()
		}
		w.commit("", values)
	}
	records := w.store.State().Records()
	for b.Loop() {
		started := newWorld(b).store
		if err := started.Seed(records); err != nil {
			b.Fatal(err)
		}
		f := Follower{Directory: new(customer.Directory)}
		f.Follow(started.State())
	}
}

func TestDeletedNameOutlastsPruning(t *testing.T) {
	w := newWorld(t)
	w.put("gone", Customer{}.WithPlan("free", w.now).Delete(w.now))
	f := Follower{Directory: new(customer.Directory)}
	w.now = w.now.Add(801 * day)
	w.commit(PruneAction, Outdated(w.store.State(), f.Directory, w.now))
	f.Follow(w.store.State())
	if history := w.customer("gone").History; len(history) != 1 || !f.Directory.Deleted("gone") || f.Directory.Deleted("other") {
		t.Errorf("the history is %v, and deleted is %t", history, f.Directory.Deleted("gone"))
	}
	if again := Outdated(w.store.State(), f.Directory, w.now); len(again) > 0 {
		t.Errorf("pruning does not end: %v", again)
	}
	w.put("gone", w.customer("gone").WithPlan("free", w.now))
	f.Follow(w.store.State())
	if f.Directory.Deleted("gone") {
		t.Error("a customer that was created again counts as deleted")
	}
}
