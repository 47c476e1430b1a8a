package outcome

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOneImpatientClient(t *testing.T) {
	people := served(3, 1).from(100).after(2 * time.Second)
	person := served(1, 1).from(100).after(2 * time.Second).rarely(2)
	script := left(1, 50).after(1200 * ms) // never overdue, so only the floor sees it
	overdue := left(1, 50).after(10 * time.Second)
	cached := people
	cached.ShowsWork = false
	calm := steps("......", people)
	notices := strings.Repeat("n", 2*minute)
	for name, phases := range map[string][]phase{
		"beside people":           {calm, steps(".."+notices, people, script), steps("nn...", people)},
		"beside one person":       {calm, steps(".."+notices, person, script)},
		"overdue":                 {calm, steps(".."+notices, people, overdue)},
		"from the start":          {steps(".."+notices, person, overdue)},
		"on half of its requests": {calm, steps(".."+notices, people, overdue, served(1, 50))},
		"one customer's workers":  {calm, steps(".."+notices, people, left(9, 5).after(1200*ms).ofOneCustomer())},
		"beside a stray error":    {calm, steps(".."+notices, people, overdue, failed(1, 1).from(100).rarely(minute))},
		"beside a stray leaver":   {calm, steps(".."+notices, people, script, overdue.from(7).rarely(minute).times(1))},
		"rarely":                  {calm, steps("........", people, script.times(1), served(1, 50))},

		"two scripts":            {calm, steps(".....PPP", people, script, script.from(1))},
		"a big and a small one":  {calm, steps(".....PPP", people, script, script.from(1).times(2))},
		"the others have gone":   {calm, steps(".....PPP", script)},
		"the others go later":    {calm, steps("..nn", people, script), steps(notices[:minute-2]+"PPP", script)},
		"others on another path": {calm, steps(".....PPP", people, overdue.on(checkout))},
		"a second path hangs":    {calm, steps(".....PPP", people, overdue, overdue.on(checkout))},
		"others get cache hits":  {calm, steps(".....PPP", cached, script)},
		"others get errors":      {calm, steps("..PP", people, overdue, failed(3, 1).from(100))},
		"it gets errors too":     {steps("..PP", people, overdue, failed(1, 50))},
		"then the route hangs":   {calm, steps("..nn", people, overdue), steps("nPP", overdue, overdue.from(100).times(3))},
	} {
		r := newRig()
		for i, p := range phases {
			if got := r.run(len(p.want), p.flows...); got != p.want {
				t.Errorf("%s, phase %d: got %s, want %s", name, i, got, p.want)
			}
		}
	}
}

func (f flow) times(each int) flow { f.each = each; return f }

func TestNoticeNamesTheImpatientClient(t *testing.T) {
	script := left(1, 10)
	script.CallerName = "customer acme"
	script.Place.Pool = "canary"
	people := served(3, 1).from(100)
	people.Place.Pool = "canary"
	r := newRig()
	r.run(minute, people, script)
	r.wantSummary(t, "route shop has one client", "customer acme", "abandoned 120 requests", "on GET /. ")
	if got := r.ImpatientRoutes(); !slices.Equal(got, []string{"shop"}) {
		t.Errorf("the routes with an impatient client are %v, want shop", got)
	}
}
