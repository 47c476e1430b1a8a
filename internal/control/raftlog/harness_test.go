package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster"
	"weir/internal/control"
)

// lab is a fleet on a simulated network, with real files. Each gateway's name is one letter, so "abc" lists three.
type lab struct {
	*testing.T
	dir     string
	written uint64
	broken  signal // fails the calls in progress

	mu    sync.Mutex
	hosts map[string]*host
	cut   string // these gateways cannot reach the others
}

type host struct {
	*Log
	lab      *lab
	name     string
	handlers sync.Map
}

// simulate runs test in fake time. The members have started, and have written a record.
func simulate(t *testing.T, members string, test func(*lab)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &lab{T: t, dir: t.TempDir(), hosts: map[string]*host{}}
		defer func() {
			f.kill(strings.Join(f.running(), ""))
			time.Sleep(time.Minute) // for calls in flight
		}()
		if f.start(members, members); members != "" {
			f.write(members[:1], 5*time.Second)
		}
		test(f)
	})
}

func letters(s string) []string { return strings.Split(s, "") }

func (h *host) Handle(topic string, handler cluster.Handler) { h.handlers.Store(topic, handler) }
func (h *host) Running() []string                            { return h.lab.running() }

func (h *host) Reach(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	broken, to := h.lab.broken.next(), h.lab.at(name)
	if to == nil {
		return nil, cluster.ErrUnreachable
	}
	travel := func() error {
		backoff.Sleep(ctx, time.Millisecond)
		h.lab.mu.Lock()
		cut := strings.Contains(h.lab.cut, name) != strings.Contains(h.lab.cut, h.name)
		h.lab.mu.Unlock()
		if cut {
			<-ctx.Done()
		}
		select {
		case <-broken:
		default:
			if h.lab.at(name) == to && h.lab.at(h.name) == h {
				return ctx.Err()
			}
		}
		return io.ErrUnexpectedEOF
	}
	if err := travel(); err != nil {
		return nil, err
	}
	handler, _ := to.handlers.Load(topic)
	reply, err := handler.(cluster.Handler)(ctx, body)
	return reply, errors.Join(err, travel())
}

func (f *lab) at(name string) *host {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hosts[name]
}

func (f *lab) running() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.hosts))
}

func (f *lab) isolate(names string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut = names
}

func (f *lab) start(names, members string) {
	for _, name := range letters(names) {
		h := &host{lab: f, name: name}
		log := slog.New(slog.NewTextHandler(f.Output(), nil)).With("at", name)
		h.Log = Open(Options{Name: name, Dir: filepath.Join(f.dir, name), Members: letters(members), Network: h, Log: log})
		f.mu.Lock()
		f.hosts[name] = h
		f.mu.Unlock()
	}
}

// kill stops gateways without a handover.
func (f *lab) kill(names string) {
	for _, name := range letters(names) {
		h := f.at(name)
		f.mu.Lock()
		delete(f.hosts, name)
		f.mu.Unlock()
		synctest.Wait()
		h.stop()
		h.tasks.Wait()
		f.must(h.closeDisk())
	}
}

func (f *lab) wipe(names string) {
	for _, name := range letters(names) {
		f.must(os.RemoveAll(filepath.Join(f.dir, name)))
	}
}

func (f *lab) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// roles returns the leader and the two followers of "abc".
func (f *lab) roles() (leader, x, y string) {
	f.Helper()
	for range 200 {
		for _, name := range f.running() {
			if rest := without(letters("abc"), []string{name}); f.at(name).report().Leading {
				return name, rest[0], rest[1]
			}
		}
		time.Sleep(retryEvery)
	}
	f.Fatal("no leader")
	return
}

// write checks that a gateway sees all records and can add one, in time and at the first attempt.
func (f *lab) write(at string, within time.Duration) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), within)
	defer cancel()
	page, err := f.at(at).Read(ctx, f.written)
	if err != nil || page.Last != f.written || f.written > 0 && string(page.Records[0].Data) != fmt.Sprint(f.written) {
		f.Fatalf("%s reads %v, %v; want record %d", at, page, err, f.written)
	}
	f.written++
	f.must(f.at(at).Append(ctx, f.written, fmt.Append(nil, f.written)))
}

// refuses checks that a gateway refuses a write at once, after the fleet had time to do something wrong.
func (f *lab) refuses(at, reason string) {
	f.Helper()
	time.Sleep(6 * time.Second)
	ctx, cancel := context.WithTimeout(f.Context(), 100*time.Millisecond)
	defer cancel()
	err := f.at(at).Append(ctx, f.written+1, []byte("refused"))
	if !errors.Is(err, control.ErrAway) || !strings.Contains(err.Error(), reason) || ctx.Err() != nil {
		f.Fatalf("%s: %v (deadline: %v), want %q at once", at, err, ctx.Err(), reason)
	}
}

// compact makes a member replace all its entries with a snapshot.
func (f *lab) compact(name string) {
	r := f.at(name).node.Load().raft
	c := r.ReloadableConfig()
	c.TrailingLogs = 0
	f.must(r.ReloadConfig(c))
	f.must(r.Snapshot().Error())
}
