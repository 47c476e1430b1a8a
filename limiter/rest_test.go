package limiter

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

// restingCrew returns twenty nodes that may rest, after they have had time to.
func restingCrew(t *testing.T) (c *crew, now mono.Time) {
	c = newCrew(t, 20, Spec{Rate: Rate{N: 100, Per: time.Second, Burst: 100}}, Options{})
	for i, f := range c.fleets {
		f.retire(c.limiters[i])
	}
	now = mono.Time(2 * restAfter)
	c.run(0, now)
	return c, now
}

// framesIn lets time pass, and returns how many frames all nodes sent.
func (c *crew) framesIn(now *mono.Time, d time.Duration) (frames int) {
	for end := now.Add(d); *now < end; *now = now.Add(10 * time.Millisecond) {
		frames += c.talk(*now)
	}
	return frames
}

func TestRestingNodesHearEachOther(t *testing.T) {
	c, now := restingCrew(t)
	if got := c.framesIn(&now, 10*19*restPerPeer); got != 20*10 {
		t.Errorf("the nodes sent %d frames, want ten each", got)
	}
	for i, f := range c.fleets {
		if s := f.Stats(); !f.Rests() || s.Heard != 20 || s.Share != 1 {
			t.Errorf("node %d: %+v", i, s)
		}
	}
}

func TestWhatEndsARest(t *testing.T) {
	f := func(name string, change func(c *crew, now mono.Time)) {
		t.Helper()
		c, now := restingCrew(t)
		change(c, now)
		if frames, next := c.fleets[0].Step(now); len(frames) != 1 || next > now.Add(100*time.Millisecond) || c.fleets[0].Rests() {
			t.Errorf("after %s, the node sent %d frames and waits for %v", name, len(frames), next.Sub(now))
		}
	}
	f("a limit uses gossip", func(c *crew, _ mono.Time) { c.fleets[0].register(c.limiters[0]) })
	f("a change of the members", func(c *crew, now mono.Time) { c.fleets[0].Members([]uint64{nodeID(1), nodeID(2)}, nil, now) })
}

func TestSilentNodeIsNoticedDuringARest(t *testing.T) {
	c, now := restingCrew(t)
	c.fleets = c.fleets[:19]
	c.framesIn(&now, 5*longestRest)
	if s := c.fleets[0].Stats(); s.Heard != 19 || c.fleets[0].Rests() {
		t.Errorf("%+v", s)
	}
}
