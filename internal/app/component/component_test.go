package component

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/config"
)

// trace records what components do.
type trace struct {
	mu    sync.Mutex
	calls []string
}

func (t *trace) add(call string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.calls = append(t.calls, call)
}

func (t *trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.calls, ", ")
}

type part struct {
	Base
	name  string
	trace *trace
	err   error
	steps []Step
}

func (p part) Prepare(*config.Config) (Change, error) {
	return Change{
		Commit:   func() { p.trace.add("commit " + p.name) },
		Undo:     func() { p.trace.add("undo " + p.name) },
		Warnings: config.Faults{{Message: p.name}},
	}, p.err
}

func (p part) Start(context.Context) error {
	p.trace.add("start " + p.name)
	return p.err
}

func (p part) Shutdown() []Step { return p.steps }

func TestPrepareIsATransaction(t *testing.T) {
	calls := new(trace)
	good := List{part{name: "a", trace: calls}, Base{}, part{name: "b", trace: calls}}
	change, err := good.Prepare(nil)
	if err != nil || len(change.Warnings) != 2 || len(calls.calls) > 0 {
		t.Fatalf("%v, %v, after %s", change.Warnings, err, calls)
	}
	change.Commit()
	refusal := errors.New("no")
	bad := append(good, part{name: "c", trace: calls, err: refusal}, part{name: "d", trace: calls})
	if _, err := bad.Prepare(nil); err != refusal {
		t.Error(err)
	}
	if err := bad.Start(t.Context()); err != refusal {
		t.Error(err)
	}
	if want := "commit a, commit b, undo b, undo a, start a, start b, start c"; calls.String() != want {
		t.Errorf("got %s, want %s", calls, want)
	}
}

func TestShutdown(t *testing.T) {
	lost := errors.New("lost")
	for name, c := range map[string]struct {
		drain error
		want  string
	}{
		"a step may overlap later phases": {nil, "drain 1s, save 2s, slow 5s, leave 6s"},
		"an error does not end it":        {lost, "drain 1s, save 2s, slow 5s, leave 6s"},
		"a stuck step ends it":            {ErrStuck, "drain 1s, slow 5s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := new(trace)
			began := time.Now()
			take := func(name string, d time.Duration, err error) func(Deadline) error {
				return func(Deadline) error {
					time.Sleep(d)
					calls.add(name + " " + time.Since(began).String())
					return err
				}
			}
			list := List{
				part{steps: []Step{{In: Leave, Do: take("leave", time.Second, nil)}, {In: Drain, Do: take("drain", time.Second, c.drain)}}},
				part{steps: []Step{{In: Drain, Through: Save, Do: take("slow", 5*time.Second, nil)}, {In: Save, Do: take("save", time.Second, nil)}}},
			}
			err := list.Shutdown([]Phase{Drain, Save, Leave}, Deadline{Time: began})
			time.Sleep(time.Minute)
			if !errors.Is(err, c.drain) || calls.String() != c.want {
				t.Errorf("%s: %v after %s, want %s", name, err, calls, c.want)
			}
		})
	}
}

func TestDeadlineAndWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for left, want := range map[time.Duration]time.Duration{-time.Hour: time.Second, 2 * time.Second: 2 * time.Second, time.Hour: 3 * time.Second} {
			if got := (Deadline{Time: time.Now().Add(left)}).Left(time.Second, 3*time.Second); got != want {
				t.Errorf("with %v left: %v, want %v", left, got, want)
			}
		}
		disk := make(chan struct{})
		defer close(disk)
		if Within(time.Second, func() { <-disk }) || !Within(time.Second, func() {}) {
			t.Error("Within mistakes work that hangs for work that ends, or the reverse")
		}
	})
}

func TestBriefDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(left time.Duration, clientsWait bool, want time.Duration) {
			t.Helper()
			d := Deadline{Time: time.Now().Add(left), ClientsWait: clientsWait}
			if got := d.Brief().Left(0, time.Hour); got != want {
				t.Errorf("%v left, clients wait: %v: got %v, want %v", left, clientsWait, got, want)
			}
		}
		f(time.Minute, false, time.Minute)
		f(time.Minute, true, briefTime)
		f(briefTime/2, true, briefTime/2)
		f(-time.Second, true, 0)
	})
}
