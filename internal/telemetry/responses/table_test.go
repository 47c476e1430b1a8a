package responses

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// requests are equal requests in one step.
type requests struct {
	n      int
	ending Ending
	wait   Wait
}

func answered(n int, d time.Duration) requests { return requests{n, Answered, Wait{Server: d}} }
func left(n int, d time.Duration) requests     { return requests{n, Abandoned, Wait{Server: d}} }

// phase has a letter for each step: . for well, S for slow, and U if most requests of the step were overdue.
type phase struct {
	want    string
	traffic []requests
}

func steps(want string, traffic ...requests) phase { return phase{want, traffic} }

func verdict(table *Table) string {
	table.Step()
	last := table.Cell(Key{}).judge.last(1)
	switch r := table.Reports()[Key{}]; {
	case 2*float64(last.Overdue) > last.timed():
		return "U"
	case r.SlowFor > 0:
		return "S"
	}
	return "."
}

func TestVerdicts(t *testing.T) {
	pages := answered(50, 20*ms)
	calm := steps("...", pages)
	quiet := strings.Repeat(".", 3*minute)
	for name, phases := range map[string][]phase{
		"a hang, and its end":        {calm, steps("UUU", left(50, 3000*ms)), calm},
		"never answered":             {steps("UU", left(50, 3000*ms))},
		"a hang with short timeouts": {calm, steps("...UU", left(50, 300*ms))},
		"only health checks pass":    {calm, steps("...UU", answered(1, ms), left(50, 300*ms))},
		"exports on an idle route":   {calm, steps(quiet + quiet), steps(quiet, answered(3, 4000*ms))},
		"a slow route hangs":         {steps("...", answered(50, 3000*ms)), steps("...UU", left(50, 5000*ms))},
		"a search box":               {steps(quiet, answered(5, 400*ms), left(50, 300*ms))},
		"a slow search box":          {steps(".", answered(5, 2000*ms)), steps(quiet, answered(5, 2000*ms), left(50, 1500*ms))},
		"leaving a limit's queue":    {calm, steps(quiet, requests{50, Abandoned, Wait{Limits: 3000 * ms}})},

		"a slowdown, and its end":   {calm, steps("..SS", answered(50, 4000*ms)), calm},
		"half of the requests":      {calm, steps("..SS", answered(25, 20*ms), answered(25, 4000*ms))},
		"a start within a step":     {steps(".", pages), steps(".", pages, answered(20, 900*ms)), steps("..S", answered(50, 900*ms))},
		"a slowdown at low traffic": {calm, steps(".....S", answered(1, 4000*ms)), steps("SSSSS.")},
		"slow for good":             {calm, steps(".."+strings.Repeat("S", longestSlowdown-3)+quiet, answered(50, 4000*ms))},
		"always slow":               {steps(quiet, answered(50, 4000*ms))},
		"slower, but still quick":   {calm, steps(quiet, answered(50, 150*ms))},
		"a pause":                   {calm, steps("..", answered(50, 4000*ms)), calm},
		"reports beside the pages":  {calm, steps(quiet, pages, answered(100, 4000*ms))},
		"after quick errors":        {steps(quiet, requests{50, Failed, Wait{Server: ms}}), steps(quiet, answered(50, 900*ms))},
	} {
		t.Run(name, func(t *testing.T) {
			var table Table
			cell := table.Cell(Key{})
			for i, p := range phases {
				var got strings.Builder
				for range len(p.want) {
					for _, r := range p.traffic {
						for range r.n {
							cell.Observe(r.ending, r.wait)
						}
					}
					got.WriteString(verdict(&table))
				}
				if got.String() != p.want {
					t.Errorf("phase %d: got %s, want %s", i, &got, p.want)
				}
			}
			if n := len(cell.judge.window); n > recentSteps {
				t.Errorf("the window has %d steps", n)
			}
		})
	}
}

func TestHeavyTailsStayQuietForADay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, rate := range []int{1, 3, 10, 50} {
		var table Table
		cell := table.Cell(Key{})
		for step := range 24 * 60 * minute {
			for range random.IntN(2*rate + 1) {
				wait := time.Duration(float64(100*ms) * math.Exp(1.5*random.NormFloat64()))
				if wait > 3*time.Second {
					cell.Observe(Abandoned, Wait{Server: 3 * time.Second})
				} else {
					cell.Observe(Answered, Wait{Server: wait})
				}
			}
			if got := verdict(&table); got == "S" {
				t.Fatalf("%d requests per step: %s in step %d", rate, got, step)
			}
		}
	}
}

func TestViewCoversHalfAMinute(t *testing.T) {
	var table Table
	cell := table.Cell(Key{})
	cell.Limit()
	cell.Observe(Throttled, Wait{Auth: 3 * ms})
	cell.Observe(Answered, Wait{Limits: 30 * ms, Queue: 60 * ms})
	cell.Observe(Abandoned, Wait{Server: 9000 * ms})
	cell.Observe(Abandoned, Wait{Server: ms})
	want := View{Requests: 3, P50: 90, P99: 90, Limits: 30, Queue: 60, Abandoned: 2, Unanswered: 1, Limited: 1, Throttled: 1}
	for range recentSteps {
		table.Step()
		if got := table.Reports()[Key{}].Recent.View(); got == nil || *got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	table.Step()
	table.Retain(nil)
	if len(table.Reports())+len(table.Totals()) > 0 {
		t.Errorf("left over: %v %v", table.Reports(), table.Totals())
	}
}
