package policy

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/customer"
	"weir/limiter"
)

type deciderFunc func(int, *turn)

func (f deciderFunc) decide(i int, t *turn) { f(i, t) }

func TestBatchOrdersOnlyDecisionsThatShareABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := [][]uint64{{1}, {2}, {1}, {3}, {1, 2}, {2}, {4}}
		ended := make([]time.Duration, len(keys))
		began := time.Now()
		new(batch).run(len(keys), deciderFunc(func(i int, own *turn) {
			var uses []use
			for _, k := range keys[i] {
				uses = append(uses, use{v: new(variant), key: limiter.Key{Lo: k}})
			}
			own.follow(own.claim(uses))
			wait := delay{turn: own}
			wait.awaitPeers(nil, time.Second)
			ended[i] = time.Since(began).Round(time.Second)
		}))
		expect(t, "ends", fmt.Sprint(ended), "[1s 1s 2s 1s 3s 4s 1s]")
	})
}

func TestBatchOrdersALargeLimitOnlyNearItsEnd(t *testing.T) {
	g := newRegistry(t, oneRoute+"policies: [{name: global, limit: 100, window: 24h}]")
	uses := g.current.Load().ForRoute("all").plan(nil, plain.request(g))
	uses[0].n = 1
	ordered := 0
	new(batch).run(103, deciderFunc(func(_ int, own *turn) {
		ordered += min(1, len(own.claim(uses)))
		own.yield()
	}))
	expect(t, "ordered decisions", ordered, 3)
}

func TestBatchPassesOnAPanic(t *testing.T) {
	defer func() { expect(t, "panic", recover(), any("second")) }()
	new(batch).run(3, deciderFunc(func(i int, own *turn) {
		own.follow(own.claim([]use{{v: new(variant)}}))
		own.yield()
		if i == 1 {
			panic("second")
		}
	}))
}

func TestCheckAllKeepsTheOrderOfAKeyBehindACheckThatWaits(t *testing.T) {
	g := newRegistry(t, oneRoute+"policies: [{name: p, dimensions: [key], limit: 3, window: 24h}]")
	s := g.current.Load()
	questions := []CheckQuestion{{Key: "a", Tokens: 1}, {Key: "b", Tokens: 1}, {Key: "a", Tokens: 2}, {Key: "a", Tokens: 1}}
	answers := CheckAll(questions, func(q CheckQuestion) CheckAnswer {
		if own := q.turn; own.index == 0 {
			r, _ := q.Request(s.rules, 0)
			own.claim(s.routeOf(r).plan(nil, r))
			own.yield()
			q.turn = nil
		}
		return s.Check(q, toAll)
	})
	var got []any
	for _, a := range answers {
		got = append(got, a.Allowed, a.Decision.Left)
	}
	expect(t, "answers", fmt.Sprint(got), "[true 2 true 2 true 0 false 0]")
}

func TestWhichUsesAreStrict(t *testing.T) {
	f := func(want bool, fields string, credits ...customer.Credit) {
		t.Helper()
		g := newRegistry(t, oneRoute+"policies: [{name: p, scope: cluster, limit: 5, "+fields+"}]")
		r := plain.request(g)
		r.Caller.Customer = &customer.Customer{Credits: credits}
		expect(t, fields, g.current.Load().ForRoute("all").plan(nil, r)[0].isStrict(), want)
	}
	f(false, "window: 1m")
	f(false, "algorithm: concurrency")
	f(true, "algorithm: concurrency, on_lost_gateway: wait")
	f(true, "algorithm: quota, window: never")
	f(false, "algorithm: quota, window: month", customer.Credit{Policy: "other", Window: "month"})
	f(true, "algorithm: quota, window: month", customer.Credit{Policy: "p", Window: "month"})
}
