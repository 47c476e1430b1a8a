package outcome

import (
	"cmp"
	"math"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/telemetry/pathgroup"
)

const ms = time.Millisecond

var (
	pages    = &pathgroup.Group{ID: 1, Name: "GET /"}
	checkout = &pathgroup.Group{ID: 2, Name: "POST /checkout"}
)

// flow is equal requests of some clients in each step.
type flow struct {
	first, clients, each int
	churns               bool   // whether each step has new clients
	every                int    // steps between the requests; 0 is 1
	customer             uint32 // of all the clients, or 0
	Event
}

func served(clients, each int) flow {
	return flow{clients: clients, each: each,
		Event: Event{Place: Place{Listener: "web", Route: "shop"}, Group: pages, Wait: 20 * ms, Due: 950 * ms, ShowsWork: true}}
}

func (f flow) from(first int) flow           { f.first = first; return f }
func (f flow) on(g *pathgroup.Group) flow    { f.Group = g; return f }
func (f flow) at(route string) flow          { f.Route = route; return f }
func (f flow) after(wait time.Duration) flow { f.Wait = wait; return f }
func (f flow) ofOneCustomer() flow           { f.customer = 1; return f }
func (f flow) churning() flow                { f.churns = true; return f }
func (f flow) rarely(steps int) flow         { f.every = steps; return f }
func (f flow) because(c Cause) flow          { f.Cause = c; return f }

func failed(clients, each int) flow {
	return served(clients, each).because(Cause{Kind: Error, Reason: ServerError})
}

func left(clients, each int) flow {
	return served(clients, each).after(3 * time.Second).because(Cause{Kind: Departure, Reason: Unanswered, Pool: "app"})
}

func refused(reason string, clients, each int) flow {
	f := served(clients, each).after(0).because(Cause{Kind: Refusal, Reason: reason})
	f.ShowsWork = reason == AppRefusal
	if reason == "no_route" || reason == "unused" {
		f.Route = ""
	}
	return f
}

func idOf(client int) uint32 { return uint32(rand.NewPCG(uint64(client), 7).Uint64()) }

type rig struct {
	*Judge
	Context
}

func newRig() *rig {
	return &rig{New(), Context{Tolerated: 0.05, IsDown: func(pool string) bool { return pool == "down" }}}
}

// run returns a letter for each step: P for a problem, n for a notice, and . for neither.
func (r *rig) run(steps int, flows ...flow) (got string) {
	for step := range steps {
		for _, f := range flows {
			if f.churns {
				f.first += 1e6 * r.now
			}
			for i := 0; i < f.clients*f.each && step%cmp.Or(f.every, 1) == 0; i++ {
				f.Address = idOf(f.first + i%f.clients)
				f.Caller = cmp.Or(f.customer, f.Address)
				f.Claimed = f.Address
				r.Observe(&f.Event)
			}
		}
		r.Step(r.Context)
		switch found := r.Diagnoses(); {
		case len(found) == 0:
			got += "."
		case found[0].IsNotice:
			got += "n"
		default:
			got += "P"
		}
	}
	return got
}

type phase struct {
	want   string
	flows  []flow
	isEdit bool // whether a reload starts it
}

func steps(want string, flows ...flow) phase { return phase{want: want, flows: flows} }

func (p phase) afterEdit() phase { p.isEdit = true; return p }

func TestIncidentsAndLookAlikes(t *testing.T) {
	site := served(40, 5)
	calm, alone := steps("......", site), steps("......", served(1, 20))
	quiet, lasting := strings.Repeat(".", 6*minute), strings.Repeat("P", 6*minute)
	scanner := refused("no_route", 1, 500).from(1000)
	blog := served(200, 1).from(100).at("blog")
	small, big := served(30, 1).from(100), served(1, 150)
	crowd := served(2000, 1).from(100).churning()
	outage := ".." + lasting + lasting + lasting
	var windows []phase // Three customers use up a fixed window at the start of each minute.
	for range 5 {
		windows = append(windows, steps(".", served(3, 60)), steps(quiet[:minute-1], refused("limited", 3, 60)))
	}
	for name, phases := range map[string][]phase{
		"all fail, and recover":         {calm, steps("..PP", failed(40, 5)), calm},
		"recovery with usual errors":    {calm, steps("..PP", failed(40, 5)), steps(quiet, served(40, 33), failed(40, 1))},
		"a tenth of all requests":       {steps(".."+lasting, served(40, 9), failed(40, 1))},
		"a few percent":                 {steps(quiet, served(40, 29), failed(40, 1))},
		"a fifth of the clients":        {calm, steps("..PP", served(32, 500), failed(8, 5).from(32))},
		"a fifth of 5000 clients":       {steps("..PP", served(4000, 1).churning(), failed(1000, 1).from(4000).churning())},
		"the only client":               {alone, steps("..PP", failed(1, 20))},
		"the only client, and scanners": {steps("..PP", failed(1, 20), refused(AppRefusal, 6, 1).from(9))},
		"the only client, and checks":   {steps("......", served(1, 50), served(6, 1).from(9)), steps("..PPP", failed(1, 50), served(6, 1).from(9))},
		"two requests a minute":         {steps(quiet[:24]+lasting, failed(1, 1).rarely(6))},
		"a rare path fails for all":     {calm, steps("..PP", served(40, 200), failed(10, 1).on(checkout))},
		"one broken client of forty":    {calm, steps(quiet, site, failed(1, 900).from(40).on(checkout))},
		"one broken client of six":      {steps("...", served(5, 1)), steps(quiet, served(5, 1).rarely(2), failed(1, 900).from(40))},
		"the same on a quiet API":       {steps(quiet, served(2, 1).rarely(5), served(1, 1).from(2).rarely(7)), steps(quiet, served(2, 1).rarely(5), failed(1, 900).from(40))},
		"a flood beside stray errors":   {steps("......", served(2000, 9)), steps("......", served(2000, 9), failed(400, 1), failed(1, 3000).from(5000))},
		"one broken client of four":     {steps(quiet, served(3, 16), failed(1, 1).from(40))},
		"a flood of bad requests":       {alone, steps(quiet, served(1, 20), failed(1, 900).from(40))},
		"one of four equals":            {steps("......", served(4, 16)), steps(quiet, served(4, 16), failed(1, 16))},
		"one of four is out":            {steps("......", served(4, 16)), steps("..PP", served(3, 16).from(1), failed(1, 16))},
		"the only client has moved":     {alone, steps("..PP", failed(1, 20).from(9))},
		"a front end has moved":         {steps("......", small, big), steps(outage, small, failed(1, 150).from(9))},
		"a flood into the evening":      {calm, steps(quiet, site, failed(1, 900).from(40)), steps(quiet, served(40, 3), failed(1, 900).from(40)), steps(quiet, served(40, 2), failed(1, 900).from(40))},
		"two such floods":               {calm, steps("..PP", site, failed(2, 900).from(40))},
		"two big customers":             {steps("......", small, served(3, 15)), steps(outage, small, served(1, 15), failed(2, 15).from(1))},
		"a front end":                   {steps("......", small, big), steps(outage, small, failed(1, 150))},
		"a front end that backs off":    {steps("......", served(3, 30).from(100), big), steps(quiet[:minute-3]+outage, served(3, 30).from(100), failed(1, 2))},
		"a front end after a restart":   {steps(outage, small, failed(1, 150))},
		"a front end beside a crowd":    {steps("......", crowd, served(1, 3000)), steps("..PP", crowd, failed(1, 3000))},
		"a flood beside both":           {steps("......", crowd, served(1, 3000)), steps("......", crowd, served(1, 3000), failed(1, 3000).from(1))},
		"a front end in the morning":    {alone, steps(quiet+quiet+quiet, served(1, 1).from(9)), steps("..PP", served(1, 1).from(9), failed(1, 20))},
		"a path of few visitors":        {steps("..nnn", served(200, 1).churning(), failed(4, 1).from(500).churning().on(checkout))},
		"a webhook's path":              {steps("......", site, served(1, 2).from(40).on(checkout)), steps("..nn", site, failed(1, 2).from(40).on(checkout))},
		"a path that sometimes fails":   {steps(quiet, served(200, 1), served(2, 1).on(checkout), failed(4, 1).from(500).on(checkout))},
		"a short restart":               {calm, steps("..", failed(40, 5)), calm},
		"four strays":                   {steps("....", failed(1, 1)), steps(quiet)},
		"the failing clients go away":   {calm, steps("..P", failed(40, 5)), steps("PP...")},
		"a pool with its own alert":     {calm, steps(quiet, site.because(Cause{Kind: Error, Reason: NoResponse, Pool: "down"})), calm},

		"a hang, and its end":                  {calm, steps("..PP", left(40, 5)), calm},
		"never answered":                       {steps("..PP", left(1, 50))},
		"one path hangs":                       {calm, steps("..PP", site, left(40, 1).on(checkout))},
		"one of four servers":                  {calm, steps("..PP", served(40, 6), left(40, 2))},
		"a hang for one address":               {alone, steps("...PP", served(1, 15), left(1, 5).on(checkout))},
		"hardly an answer":                     {alone, steps("..PPP", served(1, 1), left(1, 24))},
		"a hang for two clients":               {steps("......", served(2, 10)), steps("..PP", served(2, 6), left(2, 4))},
		"an impatient client":                  {alone, steps(quiet, served(1, 20), left(1, 5))},
		"one of three servers, for one client": {alone, steps(quiet[:minute-2]+"PP", served(1, 14), left(1, 7))},
		"a search box":                         {calm, steps(quiet, site, left(40, 9).on(checkout).after(300*ms))},
		"a slow search box":                    {calm, steps(quiet, site, served(9, 1).on(checkout).after(4*time.Second), left(40, 9).on(checkout))},
		"a cancelled batch":                    {calm, steps(".", left(40, 50)), calm},

		"a misspelled host":           {calm, steps(".."+lasting, refused("no_route", 40, 5)), steps("P...", site)},
		"one host of two":             {steps("......", site, blog), steps("..PPP", blog, refused("no_route", 40, 5))},
		"visitors that come once":     {steps("......", site.churning()), steps(".."+lasting, refused("forbidden", 40, 1).churning())},
		"beside a scanner":            {steps("......", site, scanner), steps("..PP", scanner, refused("forbidden", 40, 5))},
		"the only client's token":     {alone, steps("..PPP", refused("unauthenticated", 1, 20))},
		"a limit that is far too low": {calm, steps("..PP", served(40, 1), refused("limited", 40, 9)).afterEdit()},
		"the same without an edit":    {calm, steps(quiet[:minute]+"PP", served(40, 1), refused("limited", 40, 9))},
		"a wrong limit for a crowd":   {steps("......", served(2000, 5)), steps("..PP", served(2000, 1), refused("limited", 2000, 4)).afterEdit()},
		"three at their own limits":   {steps("......", served(3, 2)), steps(quiet, served(3, 5), refused("limited", 3, 15)).afterEdit()},
		"three at their windows":      append([]phase{steps("......", served(3, 2))}, windows...),
		"only a monitor is allowed":   {steps("......", site, served(1, 1).from(99)), steps("..PPP", served(1, 1).from(99), refused("forbidden", 40, 5))},
		"only the big one is allowed": {steps("......", small, big), steps("...PP", big, refused("forbidden", 30, 1).from(100))},
		"the big one is locked out":   {steps("......", small, big), steps("..PP", small, refused("unauthenticated", 1, 150))},
		"the same beside a crowd":     {steps("......", crowd, served(1, 3000)), steps("...PP", crowd, refused("unauthenticated", 1, 3000))},
		"a deploy that answers 401":   {calm, steps("..PP", refused(AppRefusal, 40, 5))},
		"a block of everybody":        {calm, steps("..nn", refused("blocked", 40, 5))},
		"wrong from the start":        {steps("...nn", refused("no_route", 1, 5)), steps("..", site)},
		"only health checks pass":     {steps("...nn", served(2, 1).from(99), refused("no_route", 40, 5))},
		"a scanner":                   {calm, steps(quiet, site, scanner)},
		"a scanner after closing":     {calm, steps(quiet[:4*minute], scanner)},
		"many scanners after closing": {calm, steps(quiet, refused(AppRefusal, 30, 1).from(99).on(checkout))},
		"one path is gone":            {steps("......", site, served(20, 1).on(checkout)), steps("..nn", site, refused(AppRefusal, 20, 1).on(checkout))},
		"a botnet":                    {calm, steps(quiet, site, refused("limited", 5000, 1).from(40))},
		"a client at its own limit":   {alone, steps(quiet+quiet, refused("limited", 1, 20))},
		"one revoked key":             {calm, steps(quiet, served(39, 5), refused("unauthenticated", 1, 900).from(39))},
		"one revoked key at a NAT":    {alone, steps(quiet, served(1, 20), refused("unauthenticated", 1, 900))},
		"a renamed route":             {steps("......", site, refused("no_route", 40, 1)), steps(quiet, site.at("new"), refused("no_route", 40, 1))},
		"a customer's workers":        {calm, steps(quiet+quiet, refused("limited", 40, 5).ofOneCustomer())},
		"scanners beside one client":  {steps(quiet, served(1, 20), refused("no_route", 20, 1).from(9))},
		"checks after closing":        {steps(quiet, served(3, 9), refused("unused", 3, 1)), steps(quiet, refused("unused", 3, 1))},
		"refused for over an hour":    {calm, steps(".."+strings.Repeat("P", longestLoss-1)+"nnn", refused("forbidden", 40, 5))},
		"TLS checks":                  {steps(quiet, refused("unused", 3, 1))},
		"a lookup that mostly misses": {steps(quiet, refused(AppRefusal, 40, 5))},
	} {
		r := newRig()
		for i, p := range phases {
			if p.isEdit {
				r.ChangedAt = r.ChangedAt.Add(time.Hour)
			}
			if got := r.run(len(p.want), p.flows...); got != p.want {
				t.Errorf("%s, phase %d: got %s, want %s", name, i, got, p.want)
			}
		}
	}
}

func (r *rig) wantSummary(t *testing.T, parts ...string) {
	t.Helper()
	found := r.Diagnoses()
	for _, part := range parts {
		if len(found) != 1 || !strings.Contains(found[0].Summary, part) {
			t.Errorf("got %+v, want one finding with %q", found, part)
		}
	}
}

func TestFindingNamesReasonPathsAndReload(t *testing.T) {
	r := newRig()
	scanner := refused("no_route", 1, 5000).from(1000).on(checkout)
	r.run(6, served(40, 5), scanner)
	r.ChangedAt = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	r.run(30, refused("forbidden", 40, 5), scanner)
	r.wantSummary(t, "listener web is refusing most", "forbidden", "40 clients, mostly at route shop, on GET /. ", "changed just before, at 12:00:00 UTC")

	r.run(30, served(40, 5), served(40, 1).on(checkout))
	canary := left(40, 5).on(checkout)
	canary.Place.Pool = "canary"
	r.run(4, served(40, 5), canary)
	r.wantSummary(t, "route shop is failing: pool canary failed 100%", "pool app, which usually responds in 19 ms", "on POST /checkout. Check")

	r.Tolerated = 1
	if got := r.run(6, failed(40, 5)); got != "......" {
		t.Errorf("with failed_share 100%%, got %s", got)
	}
}

func TestUntrustedProxy(t *testing.T) {
	through := func(f flow) flow {
		f.Proxy = netip.MustParseAddr("10.0.0.1")
		return f
	}
	for name, c := range map[string]struct {
		flows []flow
		want  int
	}{
		"a limited balancer":    {[]flow{through(served(40, 1)), through(refused("limited", 40, 1))}, 1},
		"one that isn't":        {[]flow{through(served(40, 1))}, 0},
		"an office's own proxy": {[]flow{served(40, 5), through(refused("limited", 40, 1))}, 0},
		"a flood through one":   {[]flow{through(refused("limited", 1, 500))}, 0},
	} {
		r := newRig()
		r.run(1, c.flows...)
		if got := r.Proxies(); len(got) != c.want {
			t.Errorf("%s: got %v, want %d addresses", name, got, c.want)
		}
	}
}

func TestHeavyTailsRaiseNoAlertInADay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, rate := range []int{1, 3, 10, 50} {
		r := newRig()
		for step := range need.Size(2, 24) * 60 * minute {
			var flows []flow
			for range random.IntN(2*rate + 1) {
				f := served(1, 1).after(time.Duration(float64(100*ms) * math.Exp(1.5*random.NormFloat64())))
				if f.Wait > 3*time.Second {
					f = left(1, 1)
				}
				flows = append(flows, f.from(random.IntN(40)))
			}
			if r.run(1, flows...) != "." {
				t.Fatalf("%d requests per step: %v in step %d", rate, r.Diagnoses(), step)
			}
		}
	}
}

func TestSamplesAreBoundedAndMerge(t *testing.T) {
	var a, b clients
	for i := range 60000 {
		a.add(idOf(i), 1)
		b.add(idOf(i+40000), 1)
	}
	a.merge(b)
	if got := a.count(); len(a.sample) != sampleSize || math.Abs(got-100000) > 15000 || a.requests != 120000 {
		t.Errorf("got %.0f clients and %d requests from a sample of %d, want about 100000 and 120000", got, a.requests, len(a.sample))
	}
}

func TestGroupsCoverHalfAMinuteAndIdlePlacesGo(t *testing.T) {
	r := newRig()
	r.run(20, served(2, 1), failed(1, 1), refused("limited", 3, 1), refused("no_route", 1, 1))
	if got := r.Groups(); len(got) != 1 || got[0].Requests != 36 || got[0].Failed != 6 || got[0].Refused != 18 || got[0].Waits.Total() != 12 {
		t.Errorf("got %+v, want 36 requests, of which 6 failed, 18 were refused and the 12 served ones timed", got)
	}
	r.run(2 * memorySteps)
	if len(r.watches)+len(r.Groups()) > 0 {
		t.Errorf("left over: %v %v", r.watches, r.Groups())
	}
}

func TestOnlyBusyClientsAreThinned(t *testing.T) {
	j := New()
	events, busy, quiet := 0, 0, 0
	for i := range 200000 {
		weight := j.Weigh(idOf(0))
		busy += weight
		events += min(1, weight)
		if i%4000 == 0 {
			quiet += j.Weigh(idOf(1))
		}
	}
	if busy < 180000 || busy > 220000 || events > 20000 || quiet != 50 {
		t.Errorf("%d events weigh %d, and the quiet client's %d; want few events, about 200000, and 50", events, busy, quiet)
	}
}

func TestNeighboringAddressesGiveAFairSample(t *testing.T) {
	var c clients
	a := netip.MustParseAddr("10.0.0.0")
	for range 50000 {
		a = a.Next()
		c.add(AddressID(a), 1)
	}
	if got := c.count(); got < 33000 || got > 75000 {
		t.Errorf("got %.0f clients, want about 50000", got)
	}
}
