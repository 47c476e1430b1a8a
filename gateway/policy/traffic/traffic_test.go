package traffic

import (
	"fmt"
	"testing"
	"time"

	"weir/internal/base/mono"
)

const memory = 1 << 20

func newTape(memory int64) *Tape { return new(Recorder).Install([]string{"p"}, memory, 0)["p"] }

// play sends n requests from the keys in turn, and returns the time after them.
func play(t *Tape, now mono.Time, n, keys int, gap time.Duration) mono.Time {
	for i := range n {
		now += mono.Time(gap)
		id, r := ID{Key: uint64(i%keys) * 0x9e3779b97f4a7c15}, Run{First: now, Last: now, Count: 1}
		if t.Wants(id) && !t.Add(id, &r) {
			t.Begin(id, nil, &r)
		}
		if i%256 == 0 {
			t.recorder.Tick(now)
		}
	}
	return now
}

func TestKeysStayWholeInBoundedMemory(t *testing.T) {
	for keys, sampled := range map[int]bool{1: false, 32: false, 1 << 14: true} {
		tape := newTape(memory)
		now := play(tape, 0, 1<<18, keys, 10*time.Millisecond)
		e := tape.Excerpt(0, 10_000)
		if used := tape.recorder.bytes.Load(); used > memory || e.Missed || e.Shift > 0 != sampled || len(e.Tracks) != keys>>e.Shift {
			t.Fatalf("%d keys: %d bytes, shift %d, %d tracks, missed %v", keys, used, e.Shift, len(e.Tracks), e.Missed)
		}
		for _, k := range e.Tracks {
			if k.coarsen(1); int(k.Runs[0].Count) != 1<<18/keys {
				t.Fatalf("%d keys: one has %+v", keys, k.Runs)
			}
		}
		for range 140 {
			now = now.Add(time.Minute)
			tape.recorder.Tick(now)
		}
		if e := tape.Excerpt(now-mono.Time(Length), 1); tape.recorder.bytes.Load() != 0 || e.Shift != 0 {
			t.Errorf("%d keys, two hours later: %d bytes, shift %d", keys, tape.recorder.bytes.Load(), e.Shift)
		}
	}
}

func TestReloads(t *testing.T) {
	tape := newTape(memory)
	play(tape, 0, 10, 2, time.Second)
	if c := tape.recorder; c.Install([]string{"q", "p"}, memory, 0)["p"] != tape || tape.keys.Load() != 2 {
		t.Error("a reload lost the recording")
	} else if c.Install([]string{"p"}, 0, 0); c.bytes.Load() != 0 {
		t.Error("the recording outlasts its setting")
	}
}

func TestAGrownTapeDoesNotAllocate(t *testing.T) {
	allocations := func() float64 {
		tape := newTape(memory)
		now := play(tape, 0, maxRuns, 1, time.Millisecond)
		return testing.AllocsPerRun(1, func() { now = play(tape, now, 20_000, 1, time.Millisecond) })
	}
	// A count includes what the runtime allocates meanwhile. The tape's own allocations are the same each time.
	if n := min(allocations(), allocations(), allocations()); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// BenchmarkRecord includes the upkeep, at 40,000 requests a second.
func BenchmarkRecord(b *testing.B) {
	for _, keys := range []int{1, 100, 10_000, 1_000_000} {
		b.Run(fmt.Sprint(keys, " keys"), func(b *testing.B) {
			b.ReportAllocs()
			play(newTape(16<<20), 0, b.N, keys, 25*time.Microsecond)
		})
	}
}
