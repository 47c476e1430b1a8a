package shaping

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

// served queues the named requests in turn, frees the permit, and returns the order in which they got it.
func (g *fullGate) served(names string, asks map[rune]Ask) string {
	var order strings.Builder
	for _, name := range names {
		go func() {
			a := asks[name]
			a.Due = mono.Never
			if seat, refusal := g.Enter(a, g.clock()); refusal == OK {
				order.WriteRune(name)
				seat.leave()
			}
		}()
		synctest.Wait()
	}
	g.seat.leave()
	synctest.Wait()
	return order.String()
}

func TestBegunCallsGoFirst(t *testing.T) {
	asks := map[rune]Ask{
		'a': {Class: Class{Band: Normal, Flow: 1}},
		'A': {Class: Class{Band: Normal, Flow: 1}, Begun: true},
		'b': {Class: Class{Band: Normal, Flow: 2}},
		'h': {Class: Class{Band: High, Flow: 3}},
		'p': {Class: Class{Band: Normal, Flow: 1}, Request: 7},
		'q': {Class: Class{Band: Normal, Flow: 2}, Request: 8},
	}
	for _, test := range []struct {
		name, arrivals, want string
		length               int
	}{
		{"within their priority", "bhA", "hAb", 10},
		{"at their tenant's expense", "abbbbAAA", "AAAbbbab", 10},
		{"calls made at the same time", "pqpqpq", "pppqqq", 10},
		{"a full queue", "abAA", "AAb", 3},
		{"a full queue and a short flow", "AAAb", "AAA", 3},
	} {
		withFullGate(t, 0, func(g *fullGate) {
			g.Reshape(GateConfig{Limit: 1, MaxLength: test.length, MaxWait: time.Second}, g.clock())
			if got := g.served(test.arrivals, asks); got != test.want {
				t.Errorf("%s: %s are served as %s, want %s", test.name, test.arrivals, got, test.want)
			}
		})
	}
}

func TestLeaseReportsCallsThatHaveBegun(t *testing.T) {
	withFullGate(t, 0, func(g *fullGate) {
		lease := g.Lease(func() {}, g.clock())
		for range 3 {
			g.ask(1, Ask{Due: mono.Never, Request: 7}, QueueTimeout, shortWait)
		}
		var activity Activity
		lease.Read(&activity, g.clock())
		lease.Call([]uint64{1, 2}, g.clock())
		lease.Read(&activity, g.clock())
		if len(activity.Arrived) != 1 || !activity.Arrived[0].Begun || len(activity.Ended) != 1 || activity.Ended[0] != 3 {
			t.Errorf("after two calls, the lease reports %+v, want a new ticket for the third that has Begun", activity)
		}
	})
}

func TestDispatcherCallsBegunTicketsFirst(t *testing.T) {
	d := NewDispatcher(GateConfig{Limit: 1, MaxLength: 10, MaxWait: time.Second})
	first, begun := &Ticket{}, &Ticket{Begun: true}
	d.Add(first, Class{Flow: 1}, time.Second, 0)
	d.Add(begun, Class{Flow: 2}, time.Second, 0)
	if d.Next(0, 0) != begun || d.Next(0, 0) != first {
		t.Error("the ticket that has begun is not called first")
	}
}

func TestACallShortensTheWaitOfThoseWhoGiveUp(t *testing.T) {
	for impatience, want := range map[Impatience]time.Duration{OfPath: longWait, OfClient: shortWait} {
		withFullGate(t, longWait, func(g *fullGate) {
			g.ask(1, Ask{Due: mono.Never, Impatience: impatience, ClientID: 7}, QueueTimeout, shortWait)
			if state := g.WaitState(g.clock()); state.Cause == NoShortWait || state.Wait != shortWait {
				t.Errorf("after a call with impatience %d, the status has %+v", impatience, state)
			}
			g.expectWait(time.Second, longWait)
			if got := g.WaitOf(7, g.clock()); got != want {
				t.Errorf("after a call with impatience %d, its client's wait is %v, want %v", impatience, got, want)
			}
		})
	}
}

func TestImpatientCallShortensOnlyAnAutomaticWait(t *testing.T) {
	impatient := Ask{Due: mono.Never, Impatience: OfPool}
	withFullGate(t, 10*time.Second, func(g *fullGate) {
		g.ask(1, patientAsk, QueueTimeout, time.Second)
		g.expectWait(time.Second, 10*time.Second)
		g.ask(1, impatient, QueueTimeout, shortWait)
		g.expectWait(0, shortWait)
		g.expectWait(departureWindow+time.Second, 10*time.Second)
	})
	withFullGate(t, 0, func(g *fullGate) {
		g.Reshape(GateConfig{Limit: 1, MaxLength: 10, MaxWait: 3 * time.Second}, g.clock())
		g.ask(1, impatient, QueueTimeout, 3*time.Second)
	})
}
