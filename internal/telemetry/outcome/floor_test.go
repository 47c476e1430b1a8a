package outcome

import (
	"testing"
	"time"
)

func TestFloorIgnoresWhatWasLearned(t *testing.T) {
	// The route has learned that responses take 10 s, so these departures are never overdue.
	impatient := func(each int, wait time.Duration) flow {
		f := left(1, each).after(wait)
		f.Due = 20 * time.Second
		return f
	}
	slow := served(1, 5).after(10 * time.Second)
	stalled := impatient(50, 2*time.Second).because(Cause{Kind: Departure, Reason: Stalled})
	for name, phases := range map[string][]phase{
		"nine in ten":           {steps(".....PPP", slow, impatient(45, 2*time.Second)), steps("..", served(1, 50))},
		"a timeout of a second": {steps(".....P", impatient(50, 990*ms))},
		"beside refusals":       {steps(".....P", impatient(50, 2*time.Second), refused("limited", 1, 500).from(9))},
		"long timeouts in step": {steps("......PPPP", impatient(30, 15*time.Second).rarely(3))},
		"long polls":            {steps("........", impatient(50, 0))},
		"eight in ten":          {steps("........", slow, impatient(20, 2*time.Second))},
		"fewer than twenty":     {steps("........", impatient(3, 2*time.Second))},
		"quick cancellations":   {steps("........", impatient(50, 800*ms))},
		"one burst":             {steps(".", impatient(500, 2*time.Second)), steps("........")},
		"idle streams":          {steps("........", stalled)},
	} {
		r := newRig()
		r.run(3, slow)
		for i, p := range phases {
			if got := r.run(len(p.want), p.flows...); got != p.want {
				t.Errorf("%s, phase %d: got %s, want %s", name, i, got, p.want)
			}
		}
	}
}

func TestFullPoolBehindAServiceIsNamed(t *testing.T) {
	r := newRig()
	r.run(4, failed(40, 5).because(Cause{Kind: Error, Reason: ServerError, CalledPool: "stock"}))
	r.wantSummary(t, "pool stock is too full")
}
