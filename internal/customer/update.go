package customer

import "time"

// KeySpec describes a key to the directory.
type KeySpec struct {
	ID       string // Hash.ID(); a caller that has this text already saves its memory by passing it
	Hash     Hash
	Customer string
	Scopes   []string
	Expires  time.Time // zero: never
	Revoked  bool
	FirstID  string // see Directory.FirstID
}

// SetFile replaces the customers and keys of the file. Those that stay are found at every moment.
func (d *Directory) SetFile(customers []*Customer, keys []KeySpec) {
	d.writing.Lock()
	defer d.writing.Unlock()
	formerCustomers, formerKeys := d.file, d.fileKeys()
	d.file = make(map[string]*Customer, len(customers))
	for _, c := range customers {
		d.file[c.Name] = c
		d.activateLocked(d.accountLocked(c.Name))
	}
	listed := make(map[number]*key, len(keys))
	for _, spec := range keys {
		listed[numberAt(spec.Hash[:])] = d.attachLocked(spec)
	}
	d.listed.Store(&listed)
	for _, k := range formerKeys {
		d.detachLocked(k)
	}
	for name := range formerCustomers {
		d.activateLocked(d.accountLocked(name))
	}
}

// PutCustomer adds or replaces a customer of the store.
func (d *Directory) PutCustomer(c *Customer) { d.setStored(c.Name, c) }

// RemoveCustomer forgets a customer of the store.
func (d *Directory) RemoveCustomer(name string) { d.setStored(name, nil) }

func (d *Directory) setStored(name string, c *Customer) {
	d.writing.Lock()
	defer d.writing.Unlock()
	a := d.accountLocked(name)
	a.stored = c
	d.activateLocked(a)
}

// PutKey adds or replaces a key of the store.
func (d *Directory) PutKey(spec KeySpec) {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.swapKeyLocked(numberAt(spec.Hash[:]), d.attachLocked(spec))
}

// RemoveKey forgets a key of the store.
func (d *Directory) RemoveKey(id string) {
	d.writing.Lock()
	defer d.writing.Unlock()
	if n, ok := parseID(id); ok {
		d.swapKeyLocked(n, nil)
	}
}

func (d *Directory) swapKeyLocked(n number, k *key) {
	s := &d.stored[n%shards]
	s.mu.Lock()
	former := s.keys[n]
	switch {
	case k == nil:
		delete(s.keys, n)
	case s.keys == nil:
		s.keys = map[number]*key{n: k}
	default:
		s.keys[n] = k
	}
	s.mu.Unlock()
	if former != nil {
		d.detachLocked(former)
	}
}

// attachLocked makes a key and adds it to its account. It takes over the last use of the key that it will replace.
func (d *Directory) attachLocked(spec KeySpec) *key {
	a := d.accountLocked(spec.Customer)
	k := &key{hash: spec.Hash, id: spec.ID, owner: a, terms: &noTerms, position: int32(len(a.keys))}
	if k.id == "" {
		k.id = spec.Hash.ID()
	}
	ends := !spec.Expires.IsZero() || spec.Revoked
	if len(spec.Scopes) > 0 || ends || spec.FirstID != "" {
		k.terms = &terms{scopes: spec.Scopes, expires: spec.Expires, revoked: spec.Revoked, firstID: spec.FirstID}
	}
	if former := d.find(numberAt(spec.Hash[:])); former != nil {
		k.used.Store(former.used.Load())
	}
	a.keys = append(a.keys, k)
	d.ending.addKey(k)
	return k
}

func (d *Directory) detachLocked(k *key) {
	delete(d.ending.keys, k)
	a := k.owner
	end := len(a.keys) - 1
	moved := a.keys[end]
	moved.position = k.position
	a.keys[k.position] = moved
	a.keys[end] = nil
	a.keys = a.keys[:end]
	d.activateLocked(a)
}

// accountLocked returns the account of that name, which it creates if need be.
func (d *Directory) accountLocked(name string) *account {
	if a := d.accounts[name]; a != nil {
		return a
	}
	a := &account{name: name}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.accounts == nil {
		d.accounts = map[string]*account{}
		d.plans = map[string]int{}
	}
	d.accounts[name] = a
	return a
}

// activateLocked chooses the customer that applies to an account. It drops an account that nothing needs.
func (d *Directory) activateLocked(a *account) {
	c := d.file[a.name]
	if c == nil {
		c = a.stored
	}
	c = d.schedule.place(a, a.withCredits(c))
	d.sortLocked(a, a.active.Load(), c)
	d.ending.place(a, c)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.countLocked(a.active.Swap(c), -1)
	d.countLocked(c, +1)
	if c == nil && len(a.keys) == 0 && len(a.credits) == 0 {
		delete(d.accounts, a.name)
	}
}

func (d *Directory) countLocked(c *Customer, change int) {
	if !exists(c) {
		return
	}
	d.plans[c.Plan] += change
	if d.plans[c.Plan] == 0 {
		delete(d.plans, c.Plan)
	}
}
