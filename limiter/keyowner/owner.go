package keyowner

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// This file is the side of the gateway that owns a key.

const (
	// A key is flooded after floodRefusals refusals, each within repeatFor of the one before.
	floodRefusals = 3
	// repeatFor is the longest that a gateway may repeat a refusal.
	repeatFor = time.Second
	// minRepeat is the shortest for a fast rate. The units collect in the bucket meanwhile.
	minRepeat = 5 * time.Millisecond
)

// owner decides the keys of a table. It answers whatever it is asked, because the asking gateway has chosen it.
type owner struct {
	node      *Node
	table     *Table
	accounts  map[Key]*account
	contacted map[*account]struct{} // accounts that have had a recall or a poll since the last round
}

// question is an ask that the owner has not answered yet.
type question struct {
	record
	from   *Link
	polled bool // A poll has begun since it arrived.
}

// obstacle is what the owner must do before it can answer.
type obstacle uint8

const (
	noObstacle obstacle = iota
	needsRecall
	needsPoll
	needsOutcome // of tentative charges
)

func (o *owner) handle(from *Link, r *record, now mono.Time) {
	n, ledger := o.node, o.table.ledger
	if r.kind == kindAsk || r.kind == kindSpent {
		s := n.rounds.slots.of(r.key)
		s.duty = max(s.duty, mustMerge) // It matters only if the sender's view differs from this gateway's.
	}
	o.table.noteChanged(r.key, r.terms)
	switch r.kind {
	case kindAsk:
		o.handleAsk(&question{record: *r, from: from}, now)
	case kindSpent:
		o.spend(from, r, min(r.at, now), now)
	case kindDeclare:
		o.answerWaiting(o.claim(from, r).account, now)
	case kindClose:
		o.handleClose(r, now)
	case kindUnwatch:
		if a := o.accounts[r.key]; a != nil {
			a.watchers = slices.DeleteFunc(a.watchers, func(l *Link) bool { return l == from })
			o.offerPermit(a, now)
		}
	case kindRefund:
		if ledger != nil {
			o.refund(r, Receipt{At: r.at, Until: r.until}, now)
		}
	case kindMerge, kindHandOver:
		if ledger != nil {
			n.rounds.takeOver(o.table, r, now)
		}
	}
}

func (o *owner) handleAsk(q *question, now mono.Time) {
	if d, decided := o.answerAtOnce(q, now); decided {
		o.reply(q, d, now)
		return
	}
	a := o.account(q.key, q.terms)
	q.bucket = nil // It belongs to the decoder.
	a.questions = append(a.questions, *q)
	o.answerWaiting(a, now)
}

// answerAtOnce decides a question unless it must wait.
func (o *owner) answerAtOnce(q *question, now mono.Time) (d Decision, decided bool) {
	a := o.accounts[q.key]
	if a != nil && len(a.questions) > 0 {
		return d, false
	}
	d, obstacle := o.judge(a, q, now)
	if obstacle != noObstacle {
		return d, false
	}
	return o.conclude(q, d, now), true
}

// answerWaiting answers a key's questions in order, as far as it can.
func (o *owner) answerWaiting(a *account, now mono.Time) {
	delete(o.node.undecided, a)
	for len(a.questions) > 0 {
		q := a.questions[0]
		d, obstacle := o.judge(a, &q, now)
		switch {
		case obstacle == needsRecall && !a.recalled:
			o.recall(a, now)
		case obstacle == needsPoll && a.polls == 0:
			o.poll(a, now)
		case obstacle == needsOutcome && slices.ContainsFunc(a.questions, question.isEager):
			o.turnAwayEager(a, now)
		case obstacle == needsOutcome:
			o.node.undecided[a] = struct{}{}
			return
		case obstacle != noObstacle:
			return
		default:
			a.questions = a.questions[1:]
			if !q.from.closed {
				o.reply(&q, o.conclude(&q, d, now), now)
			}
		}
	}
	o.tidy(a, now)
}

func (q question) isEager() bool { return q.has(flagEager) }

// turnAwayEager tells the eager questions of a key to retry. Their requests may hold the charges that another key is waiting for.
func (o *owner) turnAwayEager(a *account, now mono.Time) {
	for _, q := range a.questions {
		if q.isEager() {
			o.reply(&q, Decision{Retry: Soon}, now)
		}
	}
	a.questions = slices.DeleteFunc(a.questions, question.isEager)
}

// withdraw drops a question of this gateway's own, whose request has stopped waiting.
func (o *owner) withdraw(k Key, id uint64) {
	if a := o.accounts[k]; a != nil {
		a.questions = slices.DeleteFunc(a.questions, func(q question) bool { return q.id == id && q.from == o.node.self })
	}
}

// judge returns the decision for a question by what the owner knows, and whether it must learn more first. a may be nil.
func (o *owner) judge(a *account, q *question, now mono.Time) (d Decision, _ obstacle) {
	kept := true
	if o.table.ledger == nil || q.has(flagLook) {
		d = o.peek(q.key, q.terms, q.units, now)
	} else {
		d, kept = o.table.ledger.Decide(q.key, q.terms, q.units, now)
	}
	if d.Retry == Never {
		return d, noObstacle
	}
	needsMajority := q.has(flagStrict) && q.terms.Permits
	if needsMajority && d.OK && q.units > 0 {
		// The gateways that don't answer may be the majority, and use the whole limit.
		if share, isMinority := o.node.rounds.minorityShare(q.terms); isMinority && a.openUnits()+q.units > share {
			return Decision{Retry: Soon, Reset: d.Reset}, noObstacle
		}
	}
	reserve := q.terms.reserve(o.node.rounds.lendsTo)
	isLent := reserve > 0 && kept && (a == nil || !a.recalled || a.recalls > 0)
	isCovered := d.OK && d.Wait == 0 && d.Left >= reserve
	if isLent && !isCovered && !q.has(flagLook) {
		return d, needsRecall
	}

	// During a round, the outcome of a tentative charge may be waiting for the round to end.
	if a.blocks(d, q.units) && q.units-d.Left <= a.tentative && o.node.rounds.own.phase >= recalling {
		return d, needsOutcome
	}

	// An open charge may have ended without the owner knowing. In a flood, its gateway has been told to report that at once.
	isPolled := q.polled && a.polls == 0
	if a.blocks(d, q.units) && !a.isFlooded(now) && !isPolled && o.node.rounds.own.phase != moving {
		return d, needsPoll
	}
	return a.shorten(d, q.units), noObstacle
}

// peek returns the decision for n units of a key.
func (o *owner) peek(k Key, terms Terms, n int64, now mono.Time) Decision {
	a := o.accounts[k]
	if o.table.ledger != nil {
		return a.shorten(o.table.ledger.Peek(k, terms, n, now), n)
	}
	return permitDecision(terms.Burst, a.openUnits(), n)
}

// conclude charges or refuses a question, and returns the final decision. It sets the question's flags and time for the answer.
func (o *owner) conclude(q *question, d Decision, now mono.Time) Decision {
	switch {
	case q.has(flagLook), d.Retry == Never:
	case d.OK:
		o.spend(q.from, &q.record, now, now)
	case o.accounts[q.key] != nil || q.terms.Permits || o.node.options.Budget.Fits(accountBytes):
		d = o.refuse(q, d, now)
	}
	return d
}

func (o *owner) refuse(q *question, d Decision, now mono.Time) Decision {
	a := o.account(q.key, q.terms)
	if now.Sub(a.refusedAt) > repeatFor {
		a.refusals = 0
	}
	a.refusals = min(a.refusals+1, floodRefusals)
	a.refusedAt = now
	o.node.reviews.add(a, now.Add(reviewEvery))
	repeats := a.isFlooded(now) && q.from != o.node.self
	if (repeats || q.terms.Permits) && !slices.Contains(a.watchers, q.from) {
		a.watchers = append(a.watchers, q.from)
	}
	if !repeats {
		return d
	}
	q.flags |= flagRepeat
	if q.terms.Permits {
		q.until = now.Add(repeatFor)
		return d
	}

	// At a high rate the next unit is due before the answer arrives, so every request of a flood would ask.
	if q.terms.isFast() {
		quarterBurst := float64(q.terms.Per) * float64(q.terms.Burst) / float64(q.terms.Limit) / 4
		d.Retry = max(d.Retry, time.Duration(min(quarterBurst, float64(minRepeat))))
	}
	q.until = now.Add(min(d.Retry, repeatFor))
	if d.Retry == Soon { // The bucket may refill earlier than that.
		q.until = now.Add(min(o.table.ledger.Peek(q.key, q.terms, q.units, now).Retry, repeatFor))
	}
	return d
}

func (o *owner) reply(q *question, d Decision, now mono.Time) {
	r := q.record
	a := o.accounts[r.key]
	r.kind = kindAnswer
	r.at = now
	r.decision = d
	r.flags &^= flagEager
	r.flags |= flagIf(d.OK, flagGranted) | flagIf(a != nil && a.isWanted(now), flagHurry)
	r.bucket = nil
	if q.from != o.node.self {
		r.bucket = o.settledBucket(r.key, now)
	}
	o.node.send(q.from, &r, atOnce, now)
}

// spend charges the units of an ask or a report.
func (o *owner) spend(from *Link, r *record, at, now mono.Time) {
	o.table.noteChanged(r.key, r.terms)
	var receipt *Receipt
	if r.has(flagOpen) {
		c := o.claim(from, r)
		c.receipt.At = at
		receipt = &c.receipt
	}
	if o.table.ledger == nil {
		o.noteSpent(r.key, r.terms, r.units, o.peek(r.key, r.terms, 0, now), now)
		return
	}
	if d, kept := o.table.ledger.Spend(r.key, r.terms, Spend{At: at, Units: r.units}, receipt, now); kept {
		o.noteSpent(r.key, r.terms, r.units, d, now)
	}
}

func (o *owner) handleClose(r *record, now mono.Time) {
	receipt := Receipt{At: r.at, Until: r.until}
	c := o.node.claims[r.id]
	if c != nil {
		receipt.Mark = c.receipt.Mark
		o.node.removeClaim(r.id)
	}
	if o.table.ledger != nil && r.units > 0 {
		o.refund(r, receipt, now)
	}
	if c != nil {
		c.account.owner.noteClosed(c, r.units, now)
	}
}

func (o *owner) refund(r *record, receipt Receipt, now mono.Time) {
	if r.has(flagCredit) {
		o.table.ledger.Credit(r.key, r.units, now)
	} else {
		o.table.ledger.Refund(r.key, r.terms, r.units, receipt, now)
	}

	// Other gateways' estimates may have these units, and would charge them again after a restart or a move.
	if r.has(flagCredit) || r.kind == kindRefund && r.terms.isSlow() {
		o.sendNews(r.key, r.terms, batched, now)
	}
	if a := o.accounts[r.key]; a != nil {
		o.noteFreed(a, now)
	}
}

// noteFreed passes on that units of a key have come back early.
func (o *owner) noteFreed(a *account, now mono.Time) {
	if o.table.ledger != nil {
		for _, l := range a.watchers {
			o.notify(l, a, kindFreed, now)
		}
		a.watchers = nil
	}
	o.answerWaiting(a, now)
	o.offerPermit(a, now)
}

// offerPermit tells one gateway that a permit is free. The gateways take turns, and one that has no use for it says so.
func (o *owner) offerPermit(a *account, now mono.Time) {
	a.watchers = slices.DeleteFunc(a.watchers, func(l *Link) bool { return l != o.node.self && !l.live() })
	if o.table.ledger != nil || len(a.watchers) == 0 || a.open >= a.terms.Burst {
		return
	}
	first := a.watchers[0]
	a.watchers = append(a.watchers[1:], first)
	o.notify(first, a, kindFreed, now)
}

func (o *owner) notify(l *Link, a *account, k kind, now mono.Time) {
	o.node.send(l, &record{kind: k, table: o.table.id, terms: a.terms, key: a.key, at: now}, atOnce, now)
}

// recall ends the allowances of a key. A gateway's confirmation follows its reports of all that it has spent.
func (o *owner) recall(a *account, now mono.Time) {
	a.recalled = true
	o.contacted[a] = struct{}{}
	for _, l := range o.node.links {
		if l.takesPart() && l.status.role != standby {
			o.notify(l, a, kindRecall, now)
			l.await(confirmation{kind: kindRecall, table: o.table, key: a.key})
			a.recalls++
		}
	}
	o.node.reviews.add(a, now.Add(reviewEvery))
}

// poll has the gateways with open charges of a key report those that have ended.
func (o *owner) poll(a *account, now mono.Time) {
	o.contacted[a] = struct{}{}
	for i := range a.questions {
		a.questions[i].polled = true
	}
	for _, h := range a.holders {
		if l := o.node.linkTo(h.name); l != nil && l.live() {
			o.notify(l, a, kindPoll, now)
			l.await(confirmation{kind: kindPoll, table: o.table, key: a.key})
			a.polls++
		}
	}
}

// confirm notes that a gateway has answered a recall or a poll.
func (o *owner) confirm(c confirmation, now mono.Time) {
	a := o.accounts[c.key]
	if c.kind == kindRecall {
		a.recalls--
	} else {
		a.polls--
	}
	o.answerWaiting(a, now)
}
