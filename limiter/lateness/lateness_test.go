package lateness

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

const (
	ms    = time.Millisecond
	start = mono.Time(time.Hour)
)

func TestStalls(t *testing.T) {
	f := func(stall, period time.Duration, times int, want State) {
		t.Helper()
		var j Judge
		now := start
		for range times {
			now = now.Add(period)
			j.NoteTimer(now.Add(-stall), now)
		}
		for after, want := range map[time.Duration]State{0: want, recovery - ms: want, recovery: Prompt} {
			if got := j.State(nil, now.Add(after)); got != want {
				t.Errorf("%v after the last stall, the state is %d, want %d", after, got, want)
			}
		}
	}
	f(250*ms, 350*ms, 4, Stalling)
	f(700*ms, time.Second, 2, Stalling)
	f(time.Minute, time.Minute, 1, Prompt)
	f(300*ms, 2*time.Second, 100, Prompt)
	f(40*ms, 100*ms, 1000, Prompt)
}

func TestRoundTrips(t *testing.T) {
	type path struct {
		before, after time.Duration
		state         State
	}
	near, distant := path{ms, ms, Prompt}, path{250 * ms, 300 * ms, Prompt}
	delayed, stalling := path{ms, 300 * ms, Prompt}, path{ms, 300 * ms, Stalling}
	f := func(length time.Duration, want State, paths ...path) {
		t.Helper()
		var peers []*Peer
		end := start.Add(length)
		for _, path := range paths {
			p := new(Peer)
			p.NoteRoundTrip(start.Add(-path.before), start)
			for now := start.Add(400 * ms); now <= end; now = now.Add(400 * ms) {
				p.NoteRoundTrip(now.Add(-path.after), now)
			}
			p.SetState(path.state)
			peers = append(peers, p)
		}
		if got := new(Judge).State(peers, end); got != want {
			t.Errorf("the state is %d, want %d", got, want)
		}
	}
	f(3*time.Second, Prompt, distant, distant)
	f(3*time.Second, Lagging, delayed, delayed)
	f(3*time.Minute, Prompt, delayed, delayed)
	f(3*time.Second, Prompt, delayed)
	f(3*time.Second, Prompt, delayed, delayed, near, distant)
	f(3*time.Second, Prompt, stalling, stalling)
}

func TestExcludes(t *testing.T) {
	f := func(want bool, fleet ...State) {
		t.Helper()
		if Excludes(fleet) != want {
			t.Errorf("got %v", !want)
		}
	}
	f(true, Prompt, Stalling)
	f(true, Prompt, Stalling, Lagging)
	f(false, Prompt, Stalling, Stalling, Lagging)
	f(false, Stalling)
	f(false, Prompt, Stalling, Unknown)
}
