package customer

import (
	"crypto/subtle"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/btree"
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

// Directory finds customers by name and by key. The zero value is empty. It is safe for concurrent use, and a look-up allocates nothing.
//
// It has two sources, the file and the control store. Of two customers with one name, the file's applies. Of two keys with one id,
// the store's applies, so that a key of the file can be revoked at once. A key of either source may belong to a customer of the other.
type Directory struct {
	stored [shards]shard
	listed atomic.Pointer[map[number]*key] // the file's keys

	incomplete atomic.Bool

	// writing is held by each change. It guards the accounts' stored and keys, and the next four fields. No request waits for it.
	writing  sync.Mutex
	file     map[string]*Customer
	schedule schedule
	ending   ending
	sorted   *btree.BTreeG[*account] // accounts that Sorted yields

	mu       sync.RWMutex // changes of these also hold writing
	accounts map[string]*account
	plans    map[string]int
}

// shards spreads the requests of many cores over several locks.
const shards = 64

type shard struct {
	mu   sync.RWMutex
	keys map[number]*key
	_    [32]byte // fills the cache line
}

// account is what the directory has under a customer's name. Keys point to it, so a change of the customer leaves them alone.
type account struct {
	name    string
	active  atomic.Pointer[Customer] // the file's, or else stored; nil if only keys name it
	stored  *Customer
	credits []Credit
	keys    []*key // of both sources
}

// key is immutable, except for used and position.
type key struct {
	hash     Hash
	id       string
	owner    *account
	terms    *terms
	used     atomic.Uint32 // Unix time of the last use; 0: never
	position int32         // in owner.keys
}

// terms are apart from key, because most keys have none and can share noTerms.
type terms struct {
	scopes  []string
	expires time.Time
	revoked bool
	firstID string
}

var noTerms terms

// Verify looks up a key as a client sent it, and notes the use of a valid one. Key is set unless the result is Unknown.
// The key of a suspended customer is Valid.
func (d *Directory) Verify(secret string, now time.Time) (Key, Result) {
	k, found, result := d.judge(secret, now)
	if result == Valid {
		k.noteUse(uint32(now.Unix()))
	}
	return found, result
}

// Peek is Verify for a question about a key, such as weir explain. It notes no use.
func (d *Directory) Peek(secret string, now time.Time) (Key, Result) {
	_, found, result := d.judge(secret, now)
	return found, result
}

func (d *Directory) judge(secret string, now time.Time) (*key, Key, Result) {
	hash := HashOf(secret)
	k := d.find(numberAt(hash[:]))
	if k == nil || secret == "" || subtle.ConstantTimeCompare(hash[:], k.hash[:]) == 0 {
		return nil, Key{}, Unknown
	}
	found := Key{ID: k.id, Customer: k.owner.active.Load(), Scopes: k.terms.scopes}
	switch {
	case found.Customer == nil:
		return nil, Key{}, Unknown
	case k.terms.revoked, found.Customer.Deleted:
		return k, found, Revoked
	case k.hasExpired(now):
		return k, found, Expired
	}
	return k, found, Valid
}

func (k *key) hasExpired(now time.Time) bool {
	return !k.terms.expires.IsZero() && !now.Before(k.terms.expires)
}

// FirstID returns the id of the key that a chain of rotations began with, or id itself if no rotation made that key.
func (d *Directory) FirstID(id string) string {
	if n, ok := parseID(id); ok {
		if k := d.find(n); k != nil && k.terms.firstID != "" {
			return k.terms.firstID
		}
	}
	return id
}

// find returns the key that applies under an id, or nil.
func (d *Directory) find(n number) *key {
	s := &d.stored[n%shards]
	s.mu.RLock()
	k := s.keys[n]
	s.mu.RUnlock()
	if k != nil {
		return k
	}
	return d.fileKeys()[n]
}

func (d *Directory) fileKeys() map[number]*key {
	if listed := d.listed.Load(); listed != nil {
		return *listed
	}
	return nil
}

// Customer returns the customer of that name, or nil if there is none or it was deleted.
func (d *Directory) Customer(name string) *Customer {
	if c := d.named(name); c != nil && !c.Deleted {
		return c
	}
	return nil
}

// Deleted reports whether the customer of that name was deleted, and has not been created again. Such a name must be refused,
// although a token, certificate or password may still prove it.
func (d *Directory) Deleted(name string) bool {
	c := d.named(name)
	return c != nil && c.Deleted
}

func (d *Directory) named(name string) *Customer {
	d.mu.RLock()
	a := d.accounts[name]
	d.mu.RUnlock()
	if a == nil {
		return nil
	}
	return a.active.Load()
}

// Billable yields every customer that may owe something, in no order. That includes deleted ones, whose last period has no plan.
func (d *Directory) Billable() iter.Seq[*Customer] {
	d.writing.Lock()
	defer d.writing.Unlock()
	all := make([]*Customer, 0, len(d.accounts))
	for _, a := range d.accounts {
		if c := a.active.Load(); c != nil {
			all = append(all, c)
		}
	}
	return slices.Values(all)
}

// Stored returns the control store's customers as it has them, in no order. That includes deleted ones, and those that the file overrules.
func (d *Directory) Stored() (all []*Customer) {
	d.writing.Lock()
	defer d.writing.Unlock()
	for _, a := range d.accounts {
		if a.stored != nil {
			all = append(all, a.stored)
		}
	}
	return all
}

// Plans returns how many customers have each plan. "" counts those without one. Its cost grows only with the plans.
func (d *Directory) Plans() map[string]int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return maps.Clone(d.plans)
}

// Incomplete reports whether the directory lacks the control store's state, so that an unknown key may well be valid.
func (d *Directory) Incomplete() bool { return d.incomplete.Load() }

// SetIncomplete sets what Incomplete reports.
func (d *Directory) SetIncomplete(incomplete bool) { d.incomplete.Store(incomplete) }

// InFile reports whether the file defines a customer of that name.
func (d *Directory) InFile(name string) bool {
	d.writing.Lock()
	defer d.writing.Unlock()
	return d.file[name] != nil
}

// OwnerlessKeys returns, by name, the ids of the keys that would work if a customer had that name.
func (d *Directory) OwnerlessKeys(now time.Time) map[string][]string {
	d.writing.Lock()
	defer d.writing.Unlock()
	ids := map[string][]string{}
	for _, a := range d.accounts {
		if a.active.Load() != nil {
			continue
		}
		for _, k := range a.keys {
			if !k.terms.revoked && !k.hasExpired(now) {
				ids[a.name] = append(ids[a.name], k.id)
			}
		}
	}
	return ids
}

// KeysOf returns the sorted ids of the keys that name a customer, whether they are valid or not.
func (d *Directory) KeysOf(name string) (ids []string) {
	d.writing.Lock()
	if a := d.accounts[name]; a != nil {
		for _, k := range a.keys {
			ids = append(ids, k.id)
		}
	}
	d.writing.Unlock()
	slices.Sort(ids)
	return slices.Compact(ids)
}

// FileKeys returns the sorted ids of the file's keys.
func (d *Directory) FileKeys() (ids []string) {
	for _, k := range d.fileKeys() {
		ids = append(ids, k.id)
	}
	slices.Sort(ids)
	return ids
}

// FileKey returns the file's key with that id.
func (d *Directory) FileKey(id string) (KeySpec, bool) {
	n, ok := parseID(id)
	k := d.fileKeys()[n]
	if !ok || k == nil {
		return KeySpec{}, false
	}
	return KeySpec{ID: k.id, Hash: k.hash, Customer: k.owner.name, Scopes: k.terms.scopes, Expires: k.terms.expires}, true
}
