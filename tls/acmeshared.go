package tls

import (
	"context"
	"sync"
)

// SharedStore holds the ACME account, orders and certificates of a fleet. The values contain private keys. An implementation
// must be comparable, and safe for concurrent use.
type SharedStore interface {
	// Get returns a value from this gateway's copy, or "". It never waits. The copy is at most 2 seconds behind a healthy store.
	Get(name string) string
	// Update atomically replaces a value with what edit makes of it, unless edit fails. It may call edit several times.
	// Afterwards, Get sees all earlier updates.
	Update(ctx context.Context, name string, edit func(old string) (string, error)) error
	// Changed returns a channel that is closed once the copy may have changed.
	Changed() <-chan struct{}
}

// memoryStore is the SharedStore of a gateway that orders alone.
type memoryStore struct{ values sync.Map }

func (m *memoryStore) Get(name string) string {
	value, _ := m.values.Load(name)
	text, _ := value.(string)
	return text
}

func (m *memoryStore) Update(_ context.Context, name string, edit func(string) (string, error)) error {
	for {
		old, _ := m.values.LoadOrStore(name, "")
		value, err := edit(old.(string))
		if err != nil || m.values.CompareAndSwap(name, old, value) {
			return err
		}
	}
}

func (m *memoryStore) Changed() <-chan struct{} { return nil }
