package keyowner

import "weir/internal/base/mono"

// charge is an open charge of one of this gateway's requests: permits, a cost that is still an estimate, or a tentative one.
type charge struct {
	table   *Table
	request Request
	id      uint64 // ID at the owner; 0 while it waits in a shard
	until   mono.Time
	ask     *Waiter // as in Hold
	adopted func()  // See Table.Release.
}

// held is the sum of a key's open charges at this gateway.
type held struct {
	units   int64
	since   mono.Time // time from which the key has had open charges
	hurried bool      // Other requests need these units, so the end of each charge is reported at once.
}

func (c *charge) record(k kind) record {
	r := c.table.record(k, &c.request)
	r.id = c.id
	r.until = c.until
	return r
}

// hold notes that a request was granted. An open charge gets the id under which the owner has it.
func (t *Table) hold(r *Request, id uint64, d Decision) Hold {
	h := t.newHold(r, d)
	if h.charge != nil {
		h.charge.register(id)
	}
	return h
}

// newHold is hold, but the caller must register the charge.
func (t *Table) newHold(r *Request, d Decision) Hold {
	h := Hold{at: r.Now, until: r.Now.Add(min(max(0, d.Reset), maxSpan))}
	if r.isOpen() {
		h.charge = &charge{table: t, request: *r, until: h.until}
	}
	return h
}

// register makes c one of the node's open charges.
func (c *charge) register(id uint64) {
	t, r := c.table, &c.request
	c.id = id
	t.node.open[id] = c
	sum := t.held[r.Key]
	if sum.units == 0 {
		sum.since = r.Now
	}
	sum.units += r.Units
	t.held[r.Key] = sum
}

// Confirm says that no other limit has refused a tentative request. It does nothing for other holds.
func (h *Hold) Confirm(now mono.Time) {
	c := h.charge
	if c == nil || !c.request.Tentative {
		return
	}
	n := c.table.node
	now = n.lock(now)
	defer n.unlock(now)
	if !c.request.Open && !c.request.Terms.Permits {
		h.close(0, now)
	} else if c.adopted == nil {
		c.request.Tentative = false
		n.dispatch(operation{table: c.table, record: c.record(kindDeclare), urgency: atOnce, after: c.ask}, now)
	}
}

// Close makes an open charge final, or frees its permits. It does nothing for other holds.
func (h *Hold) Close(now mono.Time) {
	if h.charge == nil || h.closeSharded(now) {
		return
	}
	n := h.charge.table.node
	now = n.lock(now)
	defer n.unlock(now)
	h.close(0, now)
}

func (h *Hold) close(refund int64, now mono.Time) {
	c := h.charge
	h.charge = nil
	if c.adopted != nil {
		c.adopted()
		return
	}
	c.table.node.closeCharge(c.id, refund, now)
}

func (n *Node) closeCharge(id uint64, refund int64, now mono.Time) {
	c := n.open[id]
	delete(n.open, id)
	t, key := c.table, c.request.Key
	sum := t.held[key]
	sum.units -= c.request.Units
	if sum.units == 0 {
		delete(t.held, key)
	} else {
		t.held[key] = sum
	}

	// An owner polls the holders before it refuses, so a report that nobody waits for can wait for the next batch.
	o := operation{table: t, record: c.record(kindClose), after: c.ask}
	o.record.units = min(refund, c.request.Units)
	o.kept = c.request.Units - o.record.units
	if sum.hurried || c.request.Tentative || refund > 0 && t.ledger != nil {
		o.urgency = atOnce
	}
	n.dispatch(o, now)
}

// hurry has the ends of a key's open charges reported at once.
func (t *Table) hurry(k Key) {
	if sum, ok := t.held[k]; ok {
		sum.hurried = true
		t.held[k] = sum
	}
}
