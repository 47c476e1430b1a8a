package tunnel

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

// fakeCall is a gRPC stream that records when the gateway acts on it.
type fakeCall struct {
	began      mono.Time
	silentFrom time.Duration // after began; it is busy before that

	mu     sync.Mutex
	events []string
}

const alwaysBusy = 24 * time.Hour

func startCall(r *Registry, p Place, silentFrom time.Duration, hasDeadline bool) (*fakeCall, *Call) {
	f := &fakeCall{began: mono.Now(), silentFrom: silentFrom}
	return f, r.StartCall(p, f, nil, hasDeadline)
}

func (f *fakeCall) SilentSince() mono.Time {
	if since := f.began.Add(f.silentFrom); since <= mono.Now() {
		return since
	}
	return mono.Never
}

func (f *fakeCall) Stop(why Ending) { f.note(why.String()) }
func (f *fakeCall) Abort()          { f.note("abort") }
func (f *fakeCall) MarkResumable()  { f.note("resumable") }

func (f *fakeCall) note(event string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = append(f.events, event+" at "+mono.Now().Sub(f.began).String())
}

// expect lets an hour pass, and compares the events.
func (f *fakeCall) expect(t *testing.T, want ...string) {
	t.Helper()
	time.Sleep(time.Hour)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.events, want) {
		t.Errorf("a stream that is silent from %v got %q, want %q", f.silentFrom, f.events, want)
	}
}

func TestCallsAtAShutdown(t *testing.T) {
	f := func(silentFrom time.Duration, hasDeadline bool, want ...string) {
		synctest.Test(t, func(t *testing.T) {
			var r Registry
			call, _ := startCall(&r, Place{}, silentFrom, hasDeadline)
			time.Sleep(10 * time.Second)
			r.DrainCalls(30 * time.Second)
			call.expect(t, want...)
		})
	}
	f(0, false, "shutdown at 10s", "abort at 15s")
	f(8*time.Second, false, "shutdown at 13s", "abort at 18s")
	f(22*time.Second, false, "shutdown at 27s", "abort at 32s")
	f(alwaysBusy, false, "shutdown at 39s", "abort at 44s")
	f(0, true)
}

func TestCallThatStartsDuringAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		r.DrainCalls(30 * time.Second)
		call, _ := startCall(&r, Place{}, 0, false)
		call.expect(t, "shutdown at 5s", "abort at 10s")
	})
}

func TestLifetimeOfACallWithADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		call, watch := startCall(new(Registry), Place{}, 0, true)
		watch.LimitLifetime(mono.Now().Add(time.Minute))
		time.AfterFunc(61*time.Second, watch.End)
		call.expect(t, "lifetime at 1m0s")
	})
}

func TestRestartMarksQuietCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		quiet, _ := startCall(&r, Place{}, 2*time.Second, false)
		busy, _ := startCall(&r, Place{}, alwaysBusy, false)
		r.MarkQuietCalls()
		later, _ := startCall(&r, Place{}, 0, false)
		quiet.expect(t, "resumable at 7s")
		later.expect(t, "resumable at 5s")
		busy.expect(t)
	})
}
