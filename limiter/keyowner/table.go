package keyowner

import (
	"slices"

	"weir/internal/base/mono"
)

// Table is one limit's keys. It also exists at gateways that lack the limit, because they own some of its keys.
type Table struct {
	node    *Node
	id      uint64
	ledger  Ledger // It is nil for permits.
	terms   Terms
	users   int
	wake    Waker
	owner   owner
	changed map[Key]Terms // keys whose heirs lack their latest change

	// These are about this gateway's own requests.
	unconfirmed  unitsByKey      // units that were spent without asking, until the owner confirms them
	unregistered unitsByKey      // permits taken minus permits freed, of those that wait in the shards
	owed         map[Key]int64   // units of the requests that have passed before their answer
	parked       map[Key][]Spend // final units that wait for the key's next owner, which the ledger lacks
	held         map[Key]held
	refusals     map[Key]refusal
}

// A Waker wakes the requests that queue for permits. The Node calls it under its lock.
type Waker interface {
	// WakeOne wakes the first request that waits for a key, and reports whether there is one.
	WakeOne(Key) bool
	WakeAll()
}

// table returns a table, which it creates if need be.
func (n *Node) table(id uint64, terms Terms) (*Table, error) {
	t := n.tables[id]
	if t != nil && t.terms.Permits != terms.Permits {
		return nil, errMalformed
	}
	if t != nil {
		return t, nil
	}
	t = &Table{node: n, id: id, terms: terms, held: map[Key]held{}, refusals: map[Key]refusal{}}
	t.owed = map[Key]int64{}
	t.parked = map[Key][]Spend{}
	t.owner = owner{table: t, node: n, accounts: map[Key]*account{}, contacted: map[*account]struct{}{}}
	t.changed = map[Key]Terms{}
	if !terms.Permits {
		var err error
		if t.ledger, err = n.options.NewLedger(terms); err != nil {
			return nil, err
		}
	}
	n.tables[id] = t
	return t, nil
}

// Open returns the table that all gateways know by id, for a limit with valid terms. Only permits need a Waker.
func (n *Node) Open(id uint64, terms Terms, wake Waker, now mono.Time) (*Table, error) {
	now = n.lock(now)
	defer n.unlock(now)
	t, err := n.table(id, terms)
	if err != nil {
		return nil, err
	}
	t.users++
	t.wake = wake
	if t.ledger != nil && t.terms != terms {
		t.terms = terms
		t.ledger.SetTerms(terms, now)

		// Other numbers give other allowances. A round that is in progress may have passed this table already.
		if r := &n.rounds; r.own.phase >= recalling {
			r.scans = append(r.scans, t.newScan(r.recallIfShort))
			signal(n.wake)
		}
	}
	return t, nil
}

// Release undoes one Open. After the last one, the open charges end at their owners. If adopt is not nil, it gets each of them,
// and the function that it returns is called when the charge is closed. Both run under the node's lock.
func (t *Table) Release(adopt func(k Key, units int64) (closed func()), now mono.Time) {
	n := t.node
	now = n.lock(now)
	defer n.unlock(now)
	t.users--
	if t.users > 0 || adopt == nil {
		return
	}
	for id, c := range n.open {
		if c.table == t {
			n.closeCharge(id, 0, now)
			c.adopted = adopt(c.request.Key, c.request.Units)
		}
	}
}

// Ledger returns the table's ledger, or nil for permits.
func (t *Table) Ledger() Ledger { return t.ledger }

// Owns reports whether this gateway owns a key.
func (t *Table) Owns(k Key) bool {
	t.node.mu.Lock()
	defer t.node.mu.Unlock()
	return t.node.rounds.owns(k)
}

// Merge tells a key's owner of a bucket from elsewhere, such as a disk. The owner keeps its own bucket if that has less left.
func (t *Table) Merge(k Key, terms Terms, bucket []Spend, now mono.Time) {
	n := t.node
	now = n.lock(now)
	defer n.unlock(now)
	t.ledger.Import(k, terms, bucket, false, now)
	rec := record{kind: kindMerge, table: t.id, terms: terms, key: k, at: now, bucket: slices.Clone(bucket)}
	n.dispatch(operation{table: t, record: rec}, now)
}

// Publish sends what this gateway knows of a key to all others, so that each can save it.
func (t *Table) Publish(k Key, terms Terms, now mono.Time) {
	n := t.node
	now = n.lock(now)
	defer n.unlock(now)
	n.broadcast(&record{kind: kindMerge, table: t.id, terms: terms, key: k, at: now, bucket: t.export(k, now)}, batched, now)
}

// NoteReset says that a key's bucket has been cleared in the ledger. The caller must clear it at every gateway.
func (t *Table) NoteReset(k Key, now mono.Time) {
	n := t.node
	now = n.lock(now)
	defer n.unlock(now)
	delete(t.refusals, k)
	t.noteChanged(k, t.terms)
	if a := t.owner.accounts[k]; a != nil {
		t.owner.noteFreed(a, now)
	}
}

// export returns a key's bucket, which is valid until the next export.
func (t *Table) export(k Key, now mono.Time) []Spend {
	if t.ledger == nil {
		return nil
	}
	t.node.scratch = t.ledger.Export(t.node.scratch[:0], k, now)
	return t.node.scratch
}

// isUnused reports whether nothing would be lost with the table.
func (t *Table) isUnused(now mono.Time) bool {
	unused := t.users == 0 && len(t.owner.accounts)+len(t.held)+t.unconfirmed.len()+len(t.owed) == 0
	for part := 0; unused && t.ledger != nil && part < LedgerParts; part++ {
		t.ledger.Each(part, now, func(Key, Terms) { unused = false })
	}
	return unused
}

// broadcast sends a record to all gateways that take part in rounds.
func (n *Node) broadcast(r *record, u urgency, now mono.Time) {
	for _, l := range n.links {
		if l.takesPart() {
			n.send(l, r, u, now)
		}
	}
}

// dropRefusals clears the remembered refusals and wakes queued requests, because keys may have new owners.
func (n *Node) dropRefusals() {
	for _, t := range n.tables {
		clear(t.refusals)
		if t.wake != nil {
			t.wake.WakeAll()
		}
	}
}
