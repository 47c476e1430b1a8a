package strict

import (
	"syscall"
	"testing"
	"time"

	"weir/limiter"
)

func TestLateChargeIsCorrected(t *testing.T) {
	r := newServer(t)
	for name, c := range map[string]struct {
		cost         int64
		settlesFirst bool
	}{"refused": {0, true}, "served for less": {10, false}} {
		s := opened(t, Config{Addresses: []string{r.addr()}, Timeout: time.Second}, nil)
		credit := limiter.Spec{Algorithm: limiter.Quota, Rate: limiter.Rate{N: 100}, Calendar: limiter.Calendar{Period: "never"}}
		ask := Ask{Policy: policy(t, 1, credit), Key: key(runs.Add(1)), N: 64}
		must(t, r.cmd.Process.Signal(syscall.SIGSTOP))
		_, err := s.Take(t.Context(), []Ask{ask}, make([]Answer, 1))
		until(t, 10*time.Second, "the breaker opens", func() bool { return !s.Up() })
		if c.settlesFirst {
			s.SettleLate(err, []int64{c.cost})
		}
		must(t, r.cmd.Process.Signal(syscall.SIGCONT))
		until(t, 10*time.Second, "the late reply arrives", func() bool { return s.Stats().Late == 1 })
		s.SettleLate(err, []int64{c.cost})
		until(t, 10*time.Second, "the correction is written", func() bool { return s.Stats().Settled > 0 && s.Up() })
		ask.N = 0
		if left := take(t, s, ask).Left; left != 100-c.cost {
			t.Errorf("%s: %d units are left, want %d", name, left, 100-c.cost)
		}
	}
}

func TestFailingCalls(t *testing.T) {
	wrongType, timeout := answered(errorReply("WRONGTYPE")), unavailableError{errGaveUp}
	for name, c := range map[string]struct {
		err     error
		seconds []int64
		now     int64
		want    string
	}{
		"a few errors":         {wrongType, []int64{0, 1}, 2, ""},
		"errors go on":         {wrongType, []int64{0, 30, 60}, 90, "WRONGTYPE"},
		"errors have ended":    {wrongType, []int64{0, 1, 2}, 62, ""},
		"one pause":            {timeout, []int64{0, 0, 1, 1}, 2, ""},
		"timeouts go on":       {timeout, []int64{0, 5, 10}, 11, "timeout"},
		"the breaker has them": {errOpen, []int64{0, 5, 10}, 11, ""},
	} {
		var f failingCalls
		for _, second := range c.seconds {
			f.note(c.err, uint64(second), time.Unix(second, 0))
		}
		if got := f.cause(time.Unix(c.now, 0)); got != c.want {
			t.Errorf("%s: the cause is %q, want %q", name, got, c.want)
		}
	}
}

func TestRareTimeoutsAreNoProblem(t *testing.T) {
	var f failingCalls
	for second := range int64(60) {
		if f.note(unavailableError{errGaveUp}, uint64(1000*second), time.Unix(second, 0)) {
			t.Fatalf("one timeout in 1,000 calls is a problem after %d s", second)
		}
	}
}
