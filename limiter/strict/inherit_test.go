package strict

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"weir/limiter"
)

const documentedACL = "acl setuser weir on >secret ~weir:* +evalsha +script|load +info +cluster|slots +asking +time +get +set +del " +
	"+pexpire +hmget +hset +hincrby +hdel +zadd +zrem +zscore +zrangebyscore"

func heir(t testing.TB, spec limiter.Spec, id uint64, former ...uint64) *Policy {
	p := policy(t, id, spec)
	p.Inherit(former...)
	return p
}

// upgrade is a Redis that gateways share before and after a policy's id has changed. It has one key.
type upgrade struct {
	t      *testing.T
	client *redis.Client
	store  *Store
	clock  *atomic.Int64
	spec   limiter.Spec
	key    limiter.Key
}

var (
	dailyQuota = limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 100}, Calendar: limiter.Calendar{Period: "day"}}
	windows    = []limiter.Spec{dailyQuota, windowOf(limiter.FixedWindow, 100, time.Hour), windowOf(limiter.SlidingWindow, 100, time.Hour)}
	hundred    = limiter.Spec{Algorithm: limiter.Concurrency, Rate: limiter.Rate{N: 100}}
)

// upgrades runs test for each spec, with only the rights that the manual lists.
func upgrades(t *testing.T, specs []limiter.Spec, test func(u *upgrade)) {
	r := newServer(t)
	r.do(documentedACL)
	clock := new(atomic.Int64)
	clock.Store(start)
	s := opened(t, Config{Addresses: []string{r.addr()}, Username: "weir", Password: "secret"}, clock.Load)
	for _, spec := range specs {
		t.Run(spec.Algorithm.String(), func(t *testing.T) {
			clock.Store(start + time.Second.Microseconds()) // midnight
			test(&upgrade{t: t, client: r.client(), store: s, clock: clock, spec: spec, key: key(runs.Add(1))})
		})
	}
}

func (u *upgrade) policy(id uint64, former ...uint64) *Policy {
	return heir(u.t, u.spec, id, former...)
}

func (u *upgrade) limited(limit int64) *Policy {
	spec := u.spec
	spec.Rate.N = limit
	return policy(u.t, 1, spec)
}

// oldTake is Take at a gateway whose policy has that id, and no former ones.
func (u *upgrade) oldTake(id uint64, n int64) Answer {
	u.t.Helper()
	return u.take(u.policy(id), n)
}

func (u *upgrade) take(p *Policy, n int64) Answer {
	u.t.Helper()
	return take(u.t, u.store, Ask{Policy: p, Key: u.key, N: n})
}

// refund gives back what a took, and waits until Redis has it.
func (u *upgrade) refund(p *Policy, a Answer) {
	u.t.Helper()
	before := u.store.Stats().Settled
	u.store.Correct(&Ask{Policy: p, Key: u.key}, &a.Mark, -a.Mark.n)
	until(u.t, 5*time.Second, "the refund is written", func() bool { return u.store.Stats().Settled > before })
}

func (u *upgrade) wantLeft(p *Policy, want int64) {
	u.t.Helper()
	var answers [1]Answer
	_, err := u.store.Peek(context.Background(), []Ask{{Policy: p, Key: u.key}}, answers[:])
	must(u.t, err)
	if answers[0].Left != want {
		u.t.Fatalf("wrong count: %d units are left, want %d", answers[0].Left, want)
	}
}

func (u *upgrade) forget(p *Policy) {
	u.t.Helper()
	must(u.t, u.store.Forget(context.Background(), p, u.key, limiter.Key{}))
}

func TestLimitIsOnlyAnArgument(t *testing.T) {
	upgrades(t, append(windows, hundred), func(u *upgrade) {
		low, usual, high := u.limited(10), u.limited(100), u.limited(1000)
		u.store.Expect([]*Policy{low, usual, high})
		for range 3 {
			u.take(usual, 20)
		}
		for range 2 {
			if a := u.take(low, 1); a.OK || a.Left != 0 || a.Retry == limiter.Never {
				u.t.Fatalf("below what is spent: %+v", a)
			}
			u.wantLeft(high, 940)
			u.wantLeft(usual, 40)
		}
		u.take(high, 900)
		u.wantLeft(usual, 0)
		u.wantLeft(high, 40)
		u.forget(low)
		u.wantLeft(high, 1000)
	})
}

func TestInheritCountsOnce(t *testing.T) {
	upgrades(t, append(windows, hundred), func(u *upgrade) {
		u.oldTake(1, 5)
		u.oldTake(2, 30)
		u.oldTake(3, 7)
		p := u.policy(1, 2, 1, 3, 2)
		u.wantLeft(p, 58)
		u.wantLeft(p, 58)
		u.take(p, 8)
		u.oldTake(2, 10)
		if u.take(p, 41).OK || !u.take(p, 40).OK {
			u.t.Fatal("wrong count: exactly 40 units should have been left")
		}
		u.forget(p)
		u.wantLeft(p, 100)
		u.oldTake(2, 3)
		u.wantLeft(p, 97)
	})
}

func TestInheritedCountStaysWithoutTheFormerID(t *testing.T) {
	upgrades(t, windows, func(u *upgrade) {
		u.oldTake(2, 100)
		if u.take(u.policy(1, 2), 1).OK {
			u.t.Fatal("wrong count: the limit was refilled")
		}
		u.wantLeft(u.policy(1), 0)
		u.forget(u.policy(1))
		u.wantLeft(u.policy(1, 2), 100)
	})
}

func TestInheritInChainsAndRings(t *testing.T) {
	upgrades(t, windows, func(u *upgrade) {
		u.oldTake(2, 30)
		named, unnamed := u.policy(3, 2), u.policy(2, 3)
		for range 3 {
			u.take(named, 2)
			u.take(unnamed, 1)
			u.oldTake(2, 1)
		}
		u.wantLeft(named, 58)
		u.take(u.policy(1), 8)
		u.wantLeft(u.policy(1, 3, 2), 50)
	})
}

func TestResetAtAReleasedGateway(t *testing.T) {
	upgrades(t, windows, func(u *upgrade) {
		p := u.policy(1, 2)
		u.oldTake(2, 50)
		u.take(p, 1)
		u.forget(u.policy(1))
		u.forget(u.policy(2))
		u.take(p, 2)
		u.oldTake(2, 3)
		u.wantLeft(p, 95)
	})
}

// Released and current gateways spend and refund in turn while time passes. A policy that only current gateways use is the model.
func TestRollingUpgradeHasOneCount(t *testing.T) {
	upgrades(t, windows, func(u *upgrade) {
		random := rand.New(rand.NewPCG(1, 2))
		p, model := u.policy(1, 2), u.policy(9)
		for range 600 {
			u.clock.Add(random.Int64N(3 * time.Minute.Microseconds()))
			n := random.Int64N(15) + 1
			old, refund := random.IntN(2) == 0, random.IntN(5) == 0
			want := u.take(model, n)
			var got Answer
			if old {
				got = u.oldTake(2, n)
			} else {
				got = u.take(p, n)
			}
			if !old && got.Decision != want.Decision {
				u.t.Fatalf("%d units: got %+v, want %+v", n, got.Decision, want.Decision)
			}
			if got.OK && !want.OK { // a released gateway that has just made its key knows of no other
				u.refund(u.policy(2), got)
			}
			if want.OK && !got.OK {
				u.t.Fatalf("a released gateway refuses %d units that are left", n)
			}
			if refund && want.OK {
				u.refund(model, want)
				if old {
					u.refund(u.policy(2), got)
				} else {
					u.refund(p, got)
				}
			}
		}
	})
}

func TestReleasedGatewaySeesTheWholeCount(t *testing.T) {
	upgrades(t, append(windows, bucketOf(1, time.Hour, 100)), func(u *upgrade) {
		u.oldTake(2, 30)
		p := u.policy(1, 2)
		u.take(p, 50)
		u.refund(p, u.take(p, 10))
		if u.oldTake(2, 21).OK || !u.oldTake(2, 20).OK {
			u.t.Fatal("wrong count: exactly 20 units should have been left")
		}
		u.wantLeft(p, 0)
	})
}

func TestFormerSlidingKeyEnds(t *testing.T) {
	upgrades(t, windows[2:], func(u *upgrade) {
		ctx := context.Background()
		p := u.policy(1, 2)
		former := u.policy(2).key("weir", u.key, limiter.Key{})
		u.oldTake(2, 30)
		u.take(p, 1)
		must(u.t, u.client.Expire(ctx, former, time.Minute).Err())
		u.take(p, 1)
		if left := u.client.TTL(ctx, former).Val(); left <= 0 || left > time.Minute {
			u.t.Fatalf("the former key now lives for %v", left)
		}
		must(u.t, u.client.Del(ctx, former).Err())
		u.oldTake(2, 3)
		u.wantLeft(p, 65)
	})
}

func TestManyFormerIDs(t *testing.T) {
	upgrades(t, windows[:1], func(u *upgrade) {
		var ids []uint64
		for id := range uint64(1000) {
			ids = append(ids, id+2)
		}
		p := u.policy(1, ids...)
		if keys := command(nil, modeTake, "", []step{{Ask: Ask{Policy: p}, key: "weir:{0}:w1"}}, start, 0)[2]; keys != 2*(1+MaxInherited) {
			u.t.Errorf("a request names %d keys", keys)
		}
		u.oldTake(ids[MaxInherited-1], 30)
		u.oldTake(ids[999], 5)
		u.wantLeft(p, 70)
		u.forget(p)
		u.wantLeft(u.policy(1, ids[999]), 100)
	})
}

func formerIDsInCluster(t *testing.T, s *Store) {
	for i, spec := range append(windows, hundred) {
		for _, group := range []limiter.Key{{}, key(500)} {
			old := Ask{Policy: policy(t, 42, spec), Key: key(600 + uint64(i)), Group: group, N: 30}
			take(t, s, old)
			a := Ask{Policy: heir(t, spec, 41, 42, 43), Key: old.Key, Group: group, N: 1}
			if got := take(t, s, a).Left; got != 69 {
				t.Errorf("wrong count: %v: %d units are left, want 69", spec.Algorithm, got)
			}
			must(t, s.Forget(context.Background(), a.Policy, a.Key, group))
			if got := take(t, s, old).Left; got != 70 {
				t.Errorf("wrong count: %v: %d units are left after Forget, want 70", spec.Algorithm, got)
			}
		}
	}
}
