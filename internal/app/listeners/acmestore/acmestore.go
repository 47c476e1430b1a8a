// Package acmestore keeps a fleet's ACME account, orders and certificates in the control store, sealed and outside its history.
package acmestore

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/control"
	"weir/internal/control/seal"
)

const (
	prefix = "acme/"
	// mark precedes each sealed value. Without it, a key rotation would seal the value again in a commit, as it does with
	// stored changes, also at gateways of older releases.
	mark = "acme:"
	// replaceEvery is how often a gateway may overwrite a value that it can't decrypt. So a fleet recovers from a lost key,
	// but gateways with different keys don't fill the log.
	replaceEvery = 10 * time.Minute
	resealRetry  = 2 * time.Second
)

var errOtherKey = errors.New("another gateway encrypts with a key that this gateway does not have: " +
	"give all gateways the same control.seal_keys, or the same cluster keys")

// Store implements tls.SharedStore. It is safe for concurrent use.
type Store struct {
	control  *control.Store
	keys     atomic.Pointer[seal.Keys]
	newKeys  chan struct{}
	replaced sync.Map // when each undecryptable value was last overwritten, by name
}

// New returns a store that has no keys yet.
func New(c *control.Store) *Store { return &Store{control: c, newKeys: make(chan struct{}, 1)} }

// SwapKeys activates keys, and returns the previous ones.
func (s *Store) SwapKeys(keys *seal.Keys) *seal.Keys { return s.keys.Swap(keys) }

// Reseal makes Run move all values to the current key.
func (s *Store) Reseal() {
	s.replaced.Clear()
	select {
	case s.newKeys <- struct{}{}:
	default:
	}
}

// Get implements tls.SharedStore. A value that can't be decrypted counts as absent.
func (s *Store) Get(name string) string {
	return s.open(name, s.control.State().Get(control.UnlistedPrefix+prefix+name).Value)
}

// open returns "" unless one of the keys has sealed the value. So write access to the database is not enough to plant a challenge.
func (s *Store) open(name, value string) string {
	value = strings.TrimPrefix(value, mark)
	if !seal.Sealed(value) {
		return ""
	}
	text, _ := s.keys.Load().Open(prefix+name, value)
	return text
}

// Changed implements tls.SharedStore.
func (s *Store) Changed() <-chan struct{} { return s.control.State().Replaced() }

// Update implements tls.SharedStore.
func (s *Store) Update(ctx context.Context, name string, edit func(old string) (string, error)) error {
	var undecryptable bool
	err := s.control.SetUnlisted(ctx, prefix+name, func(value string) (string, error) {
		old := s.open(name, value)
		undecryptable = old == "" && value != ""
		if at, ok := s.replaced.Load(name); undecryptable && ok && time.Since(at.(time.Time)) < replaceEvery {
			return "", errOtherKey
		}
		text, err := edit(old)
		if err != nil || text == "" {
			return value, err
		}
		sealed, err := s.keys.Load().Seal(prefix+name, text)
		return mark + sealed, err
	})
	if err == nil && undecryptable {
		s.replaced.Store(name, time.Now())
	}
	return err
}

// Run does what Reseal asks for, until ctx ends. It repeats a failed attempt; the control store reports its own failures.
func (s *Store) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.newKeys:
		}
		for s.reseal(ctx) != nil {
			if !backoff.Sleep(ctx, resealRetry) {
				return
			}
		}
	}
}

func (s *Store) reseal(ctx context.Context) error {
	state, err := s.control.Sync(ctx)
	if err != nil {
		return err
	}
	for e := range state.Entries(control.UnlistedPrefix + prefix) {
		if !s.keys.Load().Stale(strings.TrimPrefix(e.Value, mark)) {
			continue
		}
		name := strings.TrimPrefix(e.Key, control.UnlistedPrefix+prefix)
		if err := s.Update(ctx, name, func(old string) (string, error) { return old, nil }); err != nil {
			return err
		}
	}
	return nil
}
