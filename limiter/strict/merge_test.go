package strict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"weir/limiter"
)

// together runs the chains as one batch.
func together(s *Store, chains ...[]Ask) (batch []*call) {
	n := s.view.Load().nodes[0]
	for _, asks := range chains {
		c := (&chainCall{s: s, mode: modeTake}).split(asks)[0]
		c.args = command(nil, modeTake, s.at(), c.steps, n.now(), time.Minute.Microseconds())
		batch = append(batch, c)
	}
	_, _ = n.exec(slices.Clone(batch), time.Minute) // Each call has its own error.
	return batch
}

func TestMergedChainsAreDecidedOneByOne(t *testing.T) {
	upgrades(t, append(windows, hundred, bucketOf(100, time.Hour, 100)), func(u *upgrade) {
		p, other := u.policy(1), policy(u.t, 2, bucketOf(1000, time.Hour, 1000))
		broken, second := key(runs.Add(1)), key(runs.Add(1))
		must(u.t, u.client.LPush(t.Context(), p.key("weir", broken, limiter.Key{}), "nonsense").Err())
		var chains [][]Ask
		for range 40 {
			chains = append(chains,
				[]Ask{{Policy: p, Key: u.key, N: 3}},
				[]Ask{{Policy: other, Key: second, N: 1}, {Policy: p, Key: second, N: 10}},
				[]Ask{{Policy: p, Key: broken, N: 3}})
		}
		var admitted, failed [3]int
		for i, c := range together(u.store, chains...) {
			if c.err != nil && strings.Contains(c.err.Error(), "WRONGTYPE") {
				failed[i%3]++
			} else if c.err == nil && c.reply.refusedBy == -1 {
				admitted[i%3]++
			}
		}
		if admitted != [3]int{33, 10, 0} || failed != [3]int{0, 0, 40} {
			u.t.Errorf("%v were admitted and %v failed, want [33 10 0] and [0 0 40]", admitted, failed)
		}
		if left := take(u.t, u.store, Ask{Policy: other, Key: second}).Left; left != 990 {
			u.t.Errorf("the first step has %d left, want 990: only admitted chains pay", left)
		}
	})
}

func TestMergeKeepsCommandsShortAndModesInOrder(t *testing.T) {
	p := policy(t, 1, dailyQuota)
	var batch []*call
	for _, mode := range append(slices.Repeat([]string{modeCharge}, maxMergedSteps+2), modeGive, modeCharge) {
		steps := []step{{Ask: Ask{Policy: p, N: 1}, key: "k"}}
		batch = append(batch, &call{mode: mode, steps: steps, args: command(nil, mode, "", steps, start, 0)})
	}
	var sizes []int
	for _, m := range merge(batch, false) {
		sizes = append(sizes, len(m.calls))
	}
	if want := []int{maxMergedSteps, 2, 1, 1}; !slices.Equal(sizes, want) {
		t.Errorf("the commands have %v calls, want %v", sizes, want)
	}
}

func TestShardedServerBehindOneAddress(t *testing.T) {
	r := newServer(t, "--cluster-enabled", "yes")
	must(t, r.client().ClusterAddSlotsRange(t.Context(), 0, slots-1).Err())
	s := opened(t, Config{Addresses: []string{r.addr()}}, nil)
	s.view.Store(&view{mode: "standalone", nodes: s.view.Load().nodes})
	p := policy(t, 1, bucketOf(10, 24*time.Hour, 10))
	asks := []Ask{{Policy: p, Key: key(1), N: 1}, {Policy: p, Key: key(2), N: 1}}
	for _, c := range together(s, asks[:1], asks[1:]) {
		must(t, c.err)
	}
	s.sharded.Store(false)
	answers := make([]Answer, 2)
	if _, err := s.Take(t.Context(), asks, answers); err != nil || answers[0].Left != 8 || answers[1].Left != 8 {
		t.Errorf("a chain in two slots got %+v and the error %v, want 8 left of each", answers, err)
	}
}

func TestMergedChainsDontShareFormersOrLengths(t *testing.T) {
	upgrades(t, windows[1:], func(u *upgrade) {
		p, longer, fresh := u.policy(1, 2), u.spec, key(runs.Add(1))
		longer.Rate.Per *= 2
		u.take(policy(u.t, 1, longer), 20)
		u.oldTake(2, 30)
		together(u.store, []Ask{{Policy: p, Key: u.key, N: 1}}, []Ask{{Policy: p, Key: fresh, N: 1}})
		u.wantLeft(p, 49)
		u.key = fresh
		u.wantLeft(p, 99)
		u.wantLeft(policy(u.t, 1, longer), 99)
	})
}
