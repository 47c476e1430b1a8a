package keyowner

import (
	"slices"

	"weir/internal/base/mono"
)

// accountBytes is about what an account takes, with its places in the map and the review queue.
const accountBytes = 400

// account is what an owner remembers of a key beside its bucket. A key that is far from its limit needs none, unless it has
// open charges. The methods that only read accept nil.
type account struct {
	owner *owner
	key   Key
	terms Terms // of the latest request

	questions []question
	recalled  bool
	recalls   int       // the confirmations of the recall that are missing
	polls     int       // the same for the poll
	lendFrom  mono.Time // The allowances stay recalled until then.

	open      int64 // the units of all open charges
	tentative int64 // the part of open that is tentative
	holders   []holder

	refusals  int // in a row, up to floodRefusals
	refusedAt mono.Time
	watchers  []*Link // These gateways must be told when units come back early.

	untold    int64 // By this many units the key has changed since the last news.
	changes   int64 // This many requests have done that.
	changedAt mono.Time
	told      bool // The last news said that permits are in use.

	reviewAt mono.Time
	queued   bool // It is in the review queue.
}

// holder is a gateway with open charges of a key.
type holder struct {
	name    string
	charges int
}

// claim is an open charge as its owner knows it.
type claim struct {
	account *account
	from    string
	units   int64
	round   uint64 // in which it was made or last declared
	receipt Receipt

	tentative bool
}

func (a *account) openUnits() int64 {
	if a == nil {
		return 0
	}
	return a.open
}

func (a *account) isFlooded(now mono.Time) bool {
	return a != nil && a.refusals >= floodRefusals && now.Sub(a.refusedAt) <= repeatFor
}

// isWanted reports whether requests are being refused or queued for the key.
func (a *account) isWanted(now mono.Time) bool {
	return len(a.watchers) > 0 || a.refusals > 0 && now.Sub(a.refusedAt) <= repeatFor
}

// blocks reports whether d refuses n units only because of open charges.
func (a *account) blocks(d Decision, n int64) bool {
	return a != nil && a.open > 0 && !d.OK && d.Retry != Never && n-d.Left <= a.open
}

// shorten tells a request to retry soon if the units that it lacks are only reserved.
func (a *account) shorten(d Decision, n int64) Decision {
	if a.blocks(d, n) && (d.Retry > Soon || a.terms.AlwaysSoon && !a.terms.Permits) {
		d.Retry = Soon
	}
	return d
}

// account returns a key's account, which it creates if need be.
func (o *owner) account(k Key, terms Terms) *account {
	a := o.accounts[k]
	if a == nil {
		a = &account{owner: o, key: k}
		o.accounts[k] = a
		o.node.options.Budget.Add(accountBytes)
	}
	a.terms = terms
	return a
}

// tidy deletes an account that holds nothing.
func (o *owner) tidy(a *account, now mono.Time) {
	inUse := a.queued || a.open > 0 || len(a.questions) > 0 || a.recalls+a.polls > 0
	if inUse || o.accounts[a.key] != a {
		return
	}
	if a.told {
		o.sendNews(a.key, a.terms, batched, now)
	}
	delete(o.accounts, a.key)
	delete(o.contacted, a)
	o.node.options.Budget.Add(-accountBytes)
}

// claim notes an open charge, unless it is known already.
func (o *owner) claim(from *Link, r *record) *claim {
	n := o.node
	c := n.claims[r.id]
	if c == nil {
		a := o.account(r.key, r.terms)
		c = &claim{account: a, from: from.peer, units: r.units}
		n.claims[r.id] = c
		a.open += c.units
		a.addCharges(c.from, 1)
	}
	c.round = n.rounds.own.round
	c.setTentative(r.has(flagTentative))
	return c
}

func (c *claim) setTentative(tentative bool) {
	switch {
	case tentative && !c.tentative:
		c.account.tentative += c.units
	case !tentative && c.tentative:
		c.account.tentative -= c.units
	}
	c.tentative = tentative
}

func (n *Node) removeClaim(id uint64) {
	c := n.claims[id]
	delete(n.claims, id)
	c.setTentative(false)
	c.account.open -= c.units
	c.account.addCharges(c.from, -1)
}

func (a *account) addCharges(name string, count int) {
	i := slices.IndexFunc(a.holders, func(h holder) bool { return h.name == name })
	switch {
	case i < 0:
		a.holders = append(a.holders, holder{name: name, charges: count})
	case a.holders[i].charges+count == 0:
		a.holders = slices.Delete(a.holders, i, i+1)
	default:
		a.holders[i].charges += count
	}
}

// dropClaims ends the open charges that drop selects, without a refund.
func (n *Node) dropClaims(now mono.Time, drop func(*claim) bool) {
	for id, c := range n.claims {
		if drop(c) {
			n.removeClaim(id)
			c.account.owner.noteClosed(c, 0, now)
		}
	}
}

// noteClosed follows the end of an open charge, of which some units may have been refunded.
func (o *owner) noteClosed(c *claim, refund int64, now mono.Time) {
	a := c.account
	if o.accounts[a.key] != a {
		return // The refund has emptied the account.
	}
	if o.table.ledger == nil {
		o.noteChange(a, -c.units, a.open, now)
		o.noteFreed(a, now)
		return
	}
	a.untold -= refund
	o.answerWaiting(a, now)
}
