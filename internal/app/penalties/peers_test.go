package penalties

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/policy"
	"weir/limiter/penalty"
	"weir/limiter/strict"
)

type handler = func(context.Context, []byte) ([]byte, error)

// network connects gateways in memory.
type network struct {
	handlers sync.Map // by gateway and topic
	cut      atomic.Bool
}

type member struct {
	*network
	name string
}

func (m member) Handle(topic string, h handler) { m.handlers.Store(m.name+topic, h) }
func (m member) Running() []string              { return []string{"a", "b"} }

func (m member) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	h, ok := m.handlers.Load(name + topic)
	if !ok || m.cut.Load() {
		return nil, errors.New("the gateway is unreachable")
	}
	return h.(handler)(ctx, body)
}

func newTable() *penalty.Table {
	table := new(penalty.Table)
	table.SetMaxBytes(1 << 20)
	return table
}

func impose(table *penalty.Table, scope string, key uint64) {
	rule := &penalty.Rule{Names: []string{"p"}, Scope: scope, For: time.Hour, Max: time.Hour}
	table.Impose(rule, penalty.Offense{Key: penalty.Key{Lo: key}}, now())
}

func expectActive(t *testing.T, when string, table *penalty.Table, want int) {
	t.Helper()
	synctest.Wait()
	if got := table.CountActive(now())[penalty.ID{Policy: "p"}]; got != want {
		t.Errorf("%s: the gateway has %d penalties, want %d", when, got, want)
	}
}

func TestPeersCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(network)
		a, b := newTable(), newTable()
		go newPeers(member{net, "a"}, "a", a).run(t.Context())
		impose(a, "cluster", 1)
		impose(a, "local", 2)
		synctest.Wait()
		newPeers(member{net, "b"}, "b", b).fetch(t.Context())
		expectActive(t, "at the start", b, 1)

		time.Sleep(2 * retryAfter)
		impose(a, "cluster", 3)
		expectActive(t, "after a change", b, 2)

		net.cut.Store(true)
		impose(a, "cluster", 4)
		expectActive(t, "during a partition", b, 2)
		net.cut.Store(false)
		time.Sleep(2 * retryAfter)
		expectActive(t, "after a partition", b, 3)
	})
}

// recordLog is a store whose cursor is a position in its list.
type recordLog struct {
	records []strict.Record
	down    bool
}

func (l *recordLog) Exchange(_ context.Context, _ string, write []strict.Record, cursor int64) ([]strict.Record, int64, error) {
	if l.down {
		return nil, cursor, strict.ErrAway
	}
	l.records = append(l.records, write...)
	end := min(len(l.records), int(cursor)+strict.MaxRecords)
	return l.records[cursor:end], int64(end), nil
}

func TestRedisGetsAllPenaltiesAgainAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := new(recordLog)
		link := func(table *penalty.Table) *redisLink {
			return &redisLink{table: table, current: func() policy.PenaltyStore { return store }, log: slog.New(slog.DiscardHandler)}
		}
		a, b := newTable(), newTable()
		const many = 2*strict.MaxRecords + 1
		for key := range uint64(many) {
			impose(a, "strict", key)
		}
		impose(a, "cluster", many)
		ofA := link(a)
		ofA.sync(t.Context())

		*store = recordLog{down: true}
		if ofA.sync(t.Context()) {
			t.Error("the exchange has succeeded during an outage")
		}
		store.down = false
		ofA.sync(t.Context())
		link(b).sync(t.Context())
		expectActive(t, "after Redis has lost its data", b, many)
	})
}
