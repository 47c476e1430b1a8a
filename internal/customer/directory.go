package customer

import (
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"maps"
	"sync/atomic"
	"time"
)

// Key is what a request may know of an API key.
type Key struct {
	ID       string // names the key in logs and in the API; no secret
	Customer *Customer
	Scopes   []string
}

// Result says whether a key is accepted.
type Result uint8

// The results.
const (
	Valid Result = iota
	Unknown
	Expired
	Revoked
)

// Directory finds customers by name and by key. The zero value is empty. It is safe for concurrent use, and reading allocates nothing.
type Directory struct {
	tables atomic.Pointer[tables]
}

type tables struct {
	customers map[string]*Customer
	keys      map[[sha256.Size]byte]Key
}

// Replace sets the customers, each with the SHA-256 hashes of its keys in hexadecimal.
func (d *Directory) Replace(all map[*Customer][]string) {
	t := &tables{customers: map[string]*Customer{}, keys: map[[sha256.Size]byte]Key{}}
	for c, hashes := range all {
		t.customers[c.Name] = c
		for _, text := range hashes {
			if hash, err := hex.DecodeString(text); err == nil && len(hash) == sha256.Size {
				t.keys[[sha256.Size]byte(hash)] = Key{ID: text[:12], Customer: c}
			}
		}
	}
	d.tables.Store(t)
}

// Verify looks up a key as a client sent it. Key is set unless the result is Unknown.
func (d *Directory) Verify(secret string, now time.Time) (Key, Result) {
	if t := d.tables.Load(); t != nil {
		if k, ok := t.keys[sha256.Sum256([]byte(secret))]; ok {
			return k, Valid
		}
	}
	return Key{}, Unknown
}

// Customer returns the customer of that name, or nil if there is none or it was deleted.
func (d *Directory) Customer(name string) *Customer {
	if t := d.tables.Load(); t != nil {
		return t.customers[name]
	}
	return nil
}

// Billable yields every customer that may owe something, in no order. That includes deleted ones, whose last period has no plan.
func (d *Directory) Billable() iter.Seq[*Customer] {
	if t := d.tables.Load(); t != nil {
		return maps.Values(t.customers)
	}
	return func(func(*Customer) bool) {}
}
