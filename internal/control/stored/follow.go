package stored

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"weir/internal/control"
	"weir/internal/customer"
)

// Follower keeps a directory equal to the store. Calls must take turns.
type Follower struct {
	Directory *customer.Directory

	state    *control.State
	toppedUp map[string]bool // Follow adds up the top-ups of these customers again.

	mu      sync.Mutex // guards damaged while Follow compares
	damaged map[string]bool
}

// State returns the state that the directory has, or nil.
func (f *Follower) State() *control.State { return f.state }

// Damaged returns the sorted keys of the entries that can't be read, and that the directory therefore lacks.
func (f *Follower) Damaged() []string { return slices.Sorted(maps.Keys(f.damaged)) }

// Follow brings the directory to a state. If the history leads there, the cost is that of the changes. Otherwise it compares all
// entries. What both states have is found at every moment.
func (f *Follower) Follow(state *control.State) {
	was := f.state
	f.state = state
	f.toppedUp = map[string]bool{}
	defer f.sumTopUps()
	if was != nil {
		if commits, whole := state.Since(was.Position); whole {
			for _, c := range commits {
				for _, ch := range c.Changes {
					f.Put(ch.Key, state.Get(ch.Key).Value)
				}
			}
			return
		}
	}
	var tasks sync.WaitGroup // decoding all entries is a good part of a gateway's start
	tasks.Go(func() { f.compare(was, state, CustomerPrefix) })
	f.compare(was, state, KeyPrefix)
	f.compare(was, state, TopUpPrefix)
	tasks.Wait()
}

func (f *Follower) sumTopUps() {
	for name := range f.toppedUp {
		f.Directory.SetCredits(name, creditsOf(TopUpsOf(f.state, name)))
	}
}

// compare puts the entries with a prefix that differ between two states. was may be nil.
func (f *Follower) compare(was, state *control.State, prefix string) {
	for e := range state.Entries(prefix) {
		if was == nil || was.Get(e.Key).Value != e.Value {
			f.Put(e.Key, e.Value)
		}
	}
	if was == nil {
		return
	}
	for e := range was.Entries(prefix) {
		if state.Get(e.Key).Value == "" {
			f.Put(e.Key, "")
		}
	}
}

// Put gives the directory one entry, until the store changes it. An empty value removes it. Other kinds of entries are ignored.
// A top-up takes effect only through Follow.
func (f *Follower) Put(key, value string) {
	var err error
	if name, ok := strings.CutPrefix(key, CustomerPrefix); ok {
		err = f.putCustomer(name, value)
	} else if id, ok := strings.CutPrefix(key, KeyPrefix); ok {
		err = f.putKey(id, value)
	} else if IsTopUp(key) {
		var t TopUp
		t, err = DecodeTopUp(key, value)
		f.toppedUp[t.Customer] = true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.damaged, key)
	if err != nil && value != "" {
		if f.damaged == nil {
			f.damaged = map[string]bool{}
		}
		f.damaged[key] = true
	}
}

func (f *Follower) putCustomer(name, value string) error {
	c, err := DecodeCustomer(value)
	if len(c.History) == 0 {
		f.Directory.RemoveCustomer(name)
		return err
	}
	f.Directory.PutCustomer(c.Named(name))
	return nil
}

func (f *Follower) putKey(id, value string) error {
	k, err := DecodeKey(id, value)
	if err != nil {
		f.Directory.RemoveKey(id)
		return err
	}
	f.Directory.PutKey(customer.KeySpec{
		ID:       id,
		Hash:     customer.Hash(k.Hash),
		Customer: k.Customer,
		Scopes:   k.Scopes,
		Expires:  Time(k.Expires),
		Revoked:  k.Revoked != 0,
		FirstID:  k.FirstID,
	})
	return nil
}
