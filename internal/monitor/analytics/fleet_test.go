package analytics

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/usage"
)

type answer = func(context.Context, []byte) ([]byte, error)

// network connects engines in memory.
type network struct {
	handlers sync.Map // by gateway and topic
	up       sync.Map // whether each member can be reached
}

type member struct {
	*network
	name string
}

func (n *network) join(name string) member {
	n.up.Store(name, true)
	return member{n, name}
}

func (m member) Handle(topic string, h answer) { m.handlers.Store(m.name+topic, h) }

func (m member) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	here, _ := m.up.Load(m.name)
	there, _ := m.up.Load(name)
	if h, ok := m.handlers.Load(name + topic); ok && here == true && there == true {
		return h.(answer)(ctx, body)
	}
	return nil, errors.New("unreachable")
}

func (m member) Poll(ctx context.Context, topic string, body []byte) map[string][]byte {
	replies := map[string][]byte{}
	for name := range m.up.Range {
		if name != m.name {
			replies[name.(string)], _ = m.Ask(ctx, name.(string), topic, body)
		}
	}
	return replies
}

// TestFleetOnTheWallClock gives b most of the traffic, so that its absence would look like a drop.
func TestFleetOnTheWallClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var net network
		start := func(name string, known *state) (*rig, func()) {
			r := newRig(t, Options{Node: name, Interval: time.Hour, Peers: net.join(name)})
			r.state = known
			ctx, stop := context.WithCancel(t.Context())
			go r.Run(ctx)
			synctest.Wait()
			return r, stop
		}
		past := replayIn(t, "").hours(400, row("acme", 1000, 0))
		time.Sleep(time.Until(past.Now().Add(time.Minute)))
		a, _ := start("a", past.state)
		b, stopB := start("b", newState(time.Hour))
		hour := func(atB int64) {
			a.Count(usage.Record{Minute: time.Now(), Rows: []usage.Row{row("acme", 100, 0)}})
			b.Count(usage.Record{Minute: time.Now(), Rows: []usage.Row{row("acme", atB, 0)}})
			time.Sleep(time.Hour)
		}
		agree := func(after string, missing int64, statuses ...string) {
			t.Helper()
			if a.has(statuses...); a.Report().Missing != missing || a.version() != b.version() || !reflect.DeepEqual(a.Report(), b.Report()) {
				t.Fatalf("after %s, want %d incomplete intervals:\n%+v\n%+v", after, missing, a.Report(), b.Report())
			}
		}
		agree("joining", 0)
		hour(0)
		hour(900)
		agree("the start", 1)

		stopB()
		b, _ = start("b", newState(time.Hour))
		hour(0)
		agree("a restart", 2)

		b.counter.alive(time.Now().Add(-time.Minute))
		hour(0)
		agree("a pause", 3)

		net.up.Store("b", false)
		hour(900)
		hour(900)
		a.has()
		net.up.Store("b", true)
		hour(900)
		agree("a partition", 4)

		hour(0)
		agree("a real drop", 4, Open)
	})
}
