package counts

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/limiter"
	"weir/limiter/escrow"
)

// memory is a database whose calls fail at random, some of them after taking effect.
type memory struct {
	batches []batch
	saves   [2]uint64 // by gateway
	lastID  uint64
	fail    func() error
}

type session struct {
	*memory
	gateway int
}

func (m *memory) open(context.Context, bool) (bool, error) { return true, m.fail() }

func (m *memory) read(_ context.Context, after uint64) ([]batch, []writer, error) {
	return slices.DeleteFunc(slices.Clone(m.batches), func(b batch) bool { return b.id <= after }), nil, m.fail()
}

func (s session) save(_ context.Context, data []byte, _ writer) (uint64, error) {
	if err := s.fail(); err != nil {
		return 0, err
	}
	if data != nil {
		s.lastID++
		s.batches = append(s.batches, batch{id: s.lastID, token: rand.Uint64(), data: data})
	}
	s.saves[s.gateway]++
	return s.saves[s.gateway], s.fail()
}

func (m *memory) drop(_ context.Context, tokens []uint64) error {
	m.batches = slices.DeleteFunc(slices.Clone(m.batches), func(b batch) bool { return slices.Contains(tokens, b.token) })
	return m.fail()
}

func newCopier(m *memory, gateway int) *copier {
	node := escrow.NewNode(uint64(gateway), limiter.NewBudget(1<<30).ForCounts())
	return &copier{db: session{m, gateway}, node: node, now: func() escrow.Time { return 1 }}
}

func unitOf(key int) *escrow.Request {
	return &escrow.Request{Key: escrow.Key{Lo: uint64(key + 1)}, Units: 1, Until: escrow.Endless}
}

func TestCopyIsExactAfterFailuresAndRestores(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := &memory{fail: func() error {
			if rng.IntN(30) == 0 {
				return errors.New("down")
			}
			return nil
		}}
		gateways := []*copier{newCopier(m, 0), newCopier(m, 1)}
		var spent [20]int64
		dump := *m
		for range 60 {
			c, key := gateways[rng.IntN(2)], rng.IntN(len(spent))
			c.node.Table(1, 1).Debit(unitOf(key))
			spent[key]++
			c.update(t.Context(), writer{})
			switch rng.IntN(15) {
			case 0:
				m.batches = slices.Clip(m.batches)
				dump = *m
			case 1:
				*m = dump
			}
		}
		m.fail = func() error { return nil }
		for _, c := range gateways {
			c.update(t.Context(), writer{stopped: true})
		}
		fresh := newCopier(m, 2)
		fresh.load(t.Context())
		for key, want := range spent {
			if got := fresh.node.Table(1, 1).Peek(unitOf(key)).Used; got != want {
				t.Fatalf("seed %d: key %d has spent %d, want %d", seed, key, got, want)
			}
		}
	}
}

func TestRewriteShrinksTheCopyAndKeepsWhatItCannotRead(t *testing.T) {
	m := &memory{fail: func() error { return nil }, lastID: 1, batches: []batch{{id: 1, data: []byte("a later format")}}}
	c := newCopier(m, 0)
	for range maxBatches + 2 {
		c.node.Table(1, 1).Debit(unitOf(0))
		c.update(t.Context(), writer{})
	}
	if len(m.batches) != 2 || m.batches[0].id != 1 || c.skipped == nil {
		t.Errorf("%d batches from id %d on, and the error %v", len(m.batches), m.batches[0].id, c.skipped)
	}
}
