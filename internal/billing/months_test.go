package billing

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"weir/internal/billing/billtest"
	"weir/internal/control"
	"weir/internal/control/stored"
)

// play is a month of one customer at a gateway with a real control store, and the model's record of it.
type play struct {
	*fleet
	gateway  *gateway
	random   *rand.Rand
	store    *control.Store
	follower stored.Follower
	plans    map[string]billtest.Plan
	inFile   bool

	model billtest.Month
	next  billtest.Change // This change is dated ahead, unless it is zero.
}

var planNames = []string{"a", "b", "c", "d"}

func TestRandomMonthsEqualTheModel(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			withPlans(t, plansConfig, func(f *fleet, g *gateway) { newPlay(f, g, seed).run() })
		})
	}
}

func newPlay(f *fleet, g *gateway, seed uint64) *play {
	keep := func(known, restored *control.State) map[string]string {
		return stored.Keep(known, restored, time.Now())
	}
	return &play{
		fleet:    f,
		gateway:  g,
		random:   rand.New(rand.NewPCG(seed, 0)),
		store:    control.Open(control.Options{Log: slog.New(slog.DiscardHandler), Routine: stored.Holds, Keep: keep}),
		follower: stored.Follower{Directory: &f.customers},
		plans:    map[string]billtest.Plan{},
		model:    billtest.Month{Start: time.Now().UTC(), Calls: map[string]int64{}},
	}
}

func (p *play) run() {
	for _, name := range planNames {
		p.drawPrices(name)
	}
	p.wait()
	p.reload()
	p.setPlan("a")
	end := p.model.Start.AddDate(0, 1, 0)
	operations := []func(){p.call, p.call, p.call, p.change, p.change, p.schedule, p.undo, p.restore, p.move, p.editPrices}
	for p.wait(); time.Now().Before(end); p.wait() {
		operations[p.random.IntN(len(operations))]()
	}
	prices := maps.Clone(p.plans)
	p.editPrices()
	p.change()
	s, err := p.gateway.Close(p.Context(), Order{Month: "2000-01"})
	p.must(err)
	got := "0.00"
	if len(s.Invoices) > 0 {
		got = s.Invoices[0].Total
	}
	if want := cents(p.model.Total(prices)); got != want || len(s.Unpriced) > 0 {
		p.Errorf("the invoice is for %s, want %s\n%s\n%+v\n%+v\n%v", got, want, s.Table().Text(), p.model, prices, s.Unpriced)
	}
}

func cents(n int64) string { return fmt.Sprintf("%d.%02d", n/100, n%100) }

func (p *play) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *play) wait() {
	time.Sleep([]time.Duration{time.Second, 5 * time.Hour, 50 * time.Hour}[p.random.IntN(3)])
	if !p.next.At.IsZero() && !p.next.At.After(time.Now()) {
		p.model.Changes = append(p.model.Changes, p.next)
		p.next = billtest.Change{}
	}
}

func (p *play) plan() string { return p.model.Changes[len(p.model.Changes)-1].Plan }

func (p *play) otherPlan() string {
	return planNames[(slices.Index(planNames, p.plan())+1+p.random.IntN(3))%len(planNames)]
}

func (p *play) drawPrices(name string) {
	plan := billtest.Plan{Fee: p.random.Int64N(4) * 1999}
	if name == "a" || p.random.IntN(4) > 0 {
		plan.Included = p.random.Int64N(3) * 150
		plan.UpTo = plan.Included + 1 + p.random.Int64N(300)
		plan.Price = 1 + p.random.Int64N(100)
		plan.Beyond = 1 + p.random.Int64N(100)
	}
	p.plans[name] = plan
}

func (p *play) reload() {
	text := "routes: [{name: search, respond: {body: ok}}]\nplans:\n"
	for _, name := range planNames {
		plan := p.plans[name]
		text += fmt.Sprintf("  - name: %s\n    fee: {amount: %s, currency: EUR}\n", name, cents(plan.Fee))
		if plan.Price > 0 {
			text += fmt.Sprintf("    prices: [{name: calls, currency: EUR, included: %d, tiers: [{up_to: %d, price: %s}, {price: %s}]}]\n",
				plan.Included, plan.UpTo, cents(plan.Price), cents(plan.Beyond))
		}
	}
	text += `prices: [{name: rest, when: 'customer == "other"', currency: EUR, price: 1, overrides: [{from: 2000-01-15, price: 2}]}]` + "\n"
	if p.inFile {
		text += "customers: [{name: acme, plan: " + p.plan() + "}]"
	}
	p.gateway.load(text)
	p.customers.SetFile(p.gateway.Config().FileCustomers())
	p.gateway.refresh(p.Context())
}

func (p *play) editPrices() {
	time.Sleep(time.Second)
	p.drawPrices(p.otherPlan())
	p.reload()
	time.Sleep(time.Second)
}

func (p *play) commit(values map[string]string) {
	_, err := p.store.Change(p.Context(), control.Commit{}, func(*control.State) (map[string]string, error) { return values, nil })
	p.must(err)
	p.follower.Follow(p.store.State())
}

func (p *play) entry() stored.Customer {
	return stored.CustomerIn(p.store.State(), "acme").At(time.Now())
}

func (p *play) put(c stored.Customer) {
	p.commit(map[string]string{stored.CustomerPrefix + "acme": c.Encode()})
}

// call records the plan that the directory has, as the request path does.
func (p *play) call() {
	p.customers.Advance(time.Now())
	n := 1 + p.random.Int64N(80)
	p.useUnder(p.customers.Customer("acme").Plan, n)
	if time.Now().UTC().Month() == time.January {
		p.model.Calls[p.plan()] += n
	}
}

func (p *play) setPlan(plan string) {
	p.model.Changes = append(p.model.Changes, billtest.Change{At: time.Now(), Plan: plan})
	p.next = billtest.Change{}
	if p.inFile {
		p.reload()
		return
	}
	c := p.entry().WithPlan(plan, time.Now())
	c.Next = nil
	p.put(c)
}

func (p *play) change() { p.setPlan(p.otherPlan()) }

func (p *play) schedule() {
	if !p.inFile {
		p.next = billtest.Change{At: time.Now().Add(72 * time.Hour).Truncate(24 * time.Hour).Add(-time.Second / 2), Plan: p.otherPlan()}
		p.put(p.entry().WithNext(p.next.Plan, p.next.At))
	}
}

// mistake gives a stored customer a wrong plan for a while, until repair.
func (p *play) mistake(repair func()) {
	if p.inFile || !p.next.At.IsZero() {
		return
	}
	right := p.plan()
	p.change()
	p.call()
	p.wait()
	repair()
	p.model.Changes = append(p.model.Changes, billtest.Change{At: time.Now(), Plan: right})
}

func (p *play) undo() {
	p.mistake(func() {
		history := p.store.State().History()
		undone, err := stored.Undo(p.store.State(), history[len(history)-1:], stored.Revive{}, time.Now())
		p.must(err)
		p.commit(undone.Values)
		wrong := &p.model.Changes[len(p.model.Changes)-1]
		wrong.Undone = wrong.At.UTC().Day() == time.Now().UTC().Day()
	})
}

func (p *play) restore() {
	backup := p.store.State().Backup()
	p.mistake(func() {
		_, err := p.store.Restore(p.Context(), control.Commit{}, backup)
		p.must(err)
		p.follower.Follow(p.store.State())
	})
}

// move takes the customer from the store to the file, or back. The model notices nothing.
func (p *play) move() {
	p.next = billtest.Change{}
	p.inFile = !p.inFile
	p.reload()
	if p.inFile {
		p.put(p.entry().Delete(time.Now()))
	} else {
		p.put(p.entry().WithPlan(p.plan(), time.Now()))
	}
}
