package keyowner

import (
	"container/heap"
	"maps"
	"time"

	"weir/internal/base/mono"
)

// This file decides when the other gateways may spend a key without asking, and keeps their estimates of it close to the truth.

const (
	// These bound the time between two reviews of an account.
	reviewEvery   = time.Second
	longestReview = time.Minute
	// largeRequestHold is how long a recalled key stays so after a request that no allowance could hold.
	largeRequestHold = 10 * time.Second
	// reviewsAtOnce bounds the accounts that are reviewed without releasing the node's lock.
	reviewsAtOnce = 2048
)

// noteSpent follows a charge of n units, after which the key stands as d says. With n = 0 it only checks the key.
func (o *owner) noteSpent(k Key, terms Terms, n int64, d Decision, now mono.Time) {
	members := o.node.rounds.lendsTo
	allowance := terms.allowance(members)
	if allowance == 0 {
		return
	}
	owed := terms.Burst - d.Left
	a := o.accounts[k]
	if a != nil && a.recalled || d.Left < terms.reserve(members) {
		a = o.account(k, terms)

		// Such requests ask anyway, and would soon cause the next recall.
		if n > allowance {
			a.lendFrom = now.Add(largeRequestHold)
		}
		if !a.recalled {
			o.recall(a, now)
		}
		return
	}
	if a == nil || !a.queued && !a.told && a.untold == 0 {
		if owed < newsUnits(terms) || a == nil && !o.node.options.Budget.Fits(accountBytes) {
			return
		}

		// The others may have heard nothing of what the key owes.
		a = o.account(k, terms)
		a.untold = owed - n
		a.changes = a.untold / max(1, n)
	}
	if o.table.ledger != nil {
		o.node.reviews.add(a, now.Add(reviewEvery))
	}
	o.noteChange(a, n, owed, now)
}

// newsUnits is the least change of a key that the other gateways are told of.
func newsUnits(terms Terms) int64 { return max(2, terms.Burst/100) }

// noteChange follows a request, and broadcasts news once the key has changed enough. A broadcast costs a record for each gateway,
// so it waits for half as many requests. A large request counts once for each allowance that it would fill.
func (o *owner) noteChange(a *account, units, owed int64, now mono.Time) {
	members := o.node.rounds.lendsTo
	allowance := a.terms.allowance(members)
	if a.recalled || allowance == 0 {
		return
	}

	// Don't report units that have already refilled.
	a.untold = min(a.untold+units, owed)
	changed := max(a.untold, -a.untold)
	a.changes = min(a.changes+max(1, units/allowance), changed)
	u := batched
	if now.Sub(a.changedAt) < batchEvery && !a.terms.isFast() && !a.terms.Permits {
		u = atOnce // The client's next request would come before the batch.
	}
	a.changedAt = now
	if changed >= newsUnits(a.terms) && a.changes >= int64(max(2, members/2)) {
		o.sendNews(a.key, a.terms, u, now)
	}
}

func (o *owner) sendNews(k Key, terms Terms, u urgency, now mono.Time) {
	if a := o.accounts[k]; a != nil {
		a.untold, a.changes = 0, 0
		a.told = terms.Permits && a.open > 0
	}
	o.node.broadcast(new(o.news(k, terms, now)), u, now)
}

func (o *owner) news(k Key, terms Terms, now mono.Time) record {
	r := record{kind: kindNews, table: o.table.id, terms: terms, key: k, at: now}
	r.units = o.accounts[k].openUnits()
	r.bucket = o.settledBucket(k, now)
	return r
}

// settledBucket exports a key's bucket without its open charges. Other gateways don't hear of each refund, and an estimate that
// kept refunded units would charge them again when the key moves.
func (o *owner) settledBucket(k Key, now mono.Time) []Spend {
	bucket := o.table.export(k, now)
	for open := o.accounts[k].openUnits(); open > 0 && len(bucket) > 0; {
		last := &bucket[len(bucket)-1]
		if last.Units > open {
			last.Units -= open
			break
		}
		open -= last.Units
		bucket = bucket[:len(bucket)-1]
	}
	return bucket
}

// stopLending answers all questions and forgets all recalls, because a round has ended the allowances.
func (o *owner) stopLending(now mono.Time) {
	accounts := maps.Keys(o.contacted) // Most accounts of a large table only collect news.
	if o.table.ledger == nil {
		accounts = maps.Values(o.accounts)
	}
	for a := range accounts {
		delete(o.contacted, a)
		a.recalled = false
		a.told = false
		a.untold = 0
		o.answerWaiting(a, now)
	}
}

// review lends a key's allowances again if it has recovered, and drops its account once there is nothing to remember.
func (o *owner) review(a *account, now mono.Time) {
	d := o.peek(a.key, a.terms, 0, now)
	owed := a.terms.Burst - d.Left
	hasRecovered := owed <= a.terms.Burst/4 && now >= a.lendFrom && a.recalls == 0 && len(a.questions) == 0
	if a.recalled && hasRecovered {
		a.recalled = false
		if owed > 0 {
			o.sendNews(a.key, a.terms, batched, now)
		}
		o.node.broadcast(&record{kind: kindLend, table: o.table.id, terms: a.terms, key: a.key, at: now}, batched, now)
	}
	isRefused := a.refusals > 0 && now.Sub(a.refusedAt) <= repeatFor
	if o.table.ledger != nil && !isRefused {
		a.watchers = nil // Their refusals have expired.
	}
	o.offerPermit(a, now) // The request that was woken for the last one may have left.

	hasNews := o.table.ledger != nil && a.terms.allowance(o.node.rounds.lendsTo) > 0 && owed >= newsUnits(a.terms)
	if a.recalled || isRefused || hasNews || len(a.watchers) > 0 {
		o.node.reviews.add(a, now.Add(min(max(d.Reset/4, reviewEvery), longestReview)))
	}
	o.tidy(a, now)
}

// reviewQueue is a heap of accounts, by the time of their next review.
type reviewQueue []*account

func (q reviewQueue) Len() int           { return len(q) }
func (q reviewQueue) Less(i, j int) bool { return q[i].reviewAt < q[j].reviewAt }
func (q reviewQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *reviewQueue) Push(a any)        { *q = append(*q, a.(*account)) }

func (q *reviewQueue) Pop() any {
	last := len(*q) - 1
	a := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return a
}

// add plans a review of an account, unless one is planned already.
func (q *reviewQueue) add(a *account, at mono.Time) {
	if !a.queued {
		a.queued = true
		a.reviewAt = at
		heap.Push(q, a)
	}
}

func (q *reviewQueue) runDue(now mono.Time) {
	for i := 0; i < reviewsAtOnce && len(*q) > 0 && (*q)[0].reviewAt <= now; i++ {
		a := heap.Pop(q).(*account)
		a.queued = false
		a.owner.review(a, now)
	}
}

// due returns now if reviews are overdue. Other reviews can wait for the node's next regular step.
func (q reviewQueue) due(now mono.Time) mono.Time {
	if len(q) > 0 && q[0].reviewAt <= now {
		return now
	}
	return mono.Never
}
