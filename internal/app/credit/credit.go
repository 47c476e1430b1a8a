// Package credit keeps the balance of customers' top-ups right, and finds the quota.threshold events that are due.
//
// A top-up is an entry of the control store. Whenever a customer's limit changes, a checkpoint records what was left of its top-ups.
// Requests that run through a downgrade report their costs later, so that the former limit pays for them.
package credit

import (
	"context"
	"sync"
	"time"

	"weir/gateway"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/controlstore"
	"weir/internal/app/customers"
	"weir/internal/app/reloader"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/cluster/rpc"
	"weir/internal/control"
	"weir/internal/customer"
	"weir/internal/fleet"
)

// Sources are what the component needs of the others.
type Sources struct {
	Gateway   *gateway.Gateway
	Fleet     *fleet.Fleet
	Config    *reloader.Reloader
	Store     *controlstore.Store
	Customers Customers
}

// Customers is the part of [customers.Registry] that the component uses.
type Customers interface {
	Follow()
	Commit(c *api.Call, action, detail string, edit func(*control.State, time.Time) (map[string]string, error)) error
	CheckPolicy(name string) error
	InZone(time.Time) time.Time
}

// Wallets is the component. It implements [customers.Credit], and must start after the customers.
type Wallets struct {
	component.Base
	*recorder        // It provides Record and Reset.
	*thresholdFinder // It provides Thresholds.

	process    component.Process
	config     *reloader.Reloader
	customers  Customers
	store      *control.Store
	directory  *customer.Directory
	allowances *allowances
	health     *topUpHealth
}

var _ customers.Credit = (*Wallets)(nil)

// New returns the component.
func New(p component.Process, from Sources) *Wallets {
	store := from.Store.Control()
	directory := from.Gateway.Customers
	quotas := &allowances{gateway: from.Gateway, directory: directory}
	lost := &lostGateways{fleet: from.Fleet}
	running := &reservations{fleet: from.Fleet, allowances: quotas}
	k := &recorder{
		store:        store,
		allowances:   quotas,
		lost:         lost,
		reservations: running,
		follow:       from.Customers.Follow,
		changed:      make(chan struct{}, 1),
		commit: func(action string) control.Commit {
			return from.Config.CommitOf(&api.Write{Who: p.Conf.Node.Name}, action, "")
		},
	}
	k.late = &lateCosts{
		process:   p,
		fleet:     from.Fleet,
		store:     from.Store,
		running:   k.lateEstimates,
		commit:    k.cover,
		tallies:   newLateTallies(),
		directory: directory,
		changed:   make(chan struct{}, 1),
	}
	from.Gateway.Policies.OnLateCost = k.late.settle
	from.Gateway.Policies.OnFinalCost = k.late.watches.settle
	from.Gateway.Policies.EnterCount = k.pauses.enter
	from.Config.OnInstall(k.wake)
	rpc.Serve(from.Fleet, reservedMethod, k.describeReserved)
	rpc.Serve(from.Fleet, watchMethod, k.describeWatches)
	rpc.Serve(from.Fleet, catchUpMethod, k.catchUp)
	rpc.Serve(from.Fleet, lateCostsMethod, k.late.takeOver)
	return &Wallets{
		process:         p,
		config:          from.Config,
		customers:       from.Customers,
		store:           store,
		directory:       directory,
		allowances:      quotas,
		recorder:        k,
		thresholdFinder: &thresholdFinder{store: store, allowances: quotas, lost: lost, reservations: running},
		health:          &topUpHealth{store: store, allowances: quotas, fleet: from.Fleet},
	}
}

// Routes implements component.Component.
func (w *Wallets) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.CreateTopUp, w.createTopUp).WithPreview(),
		api.Handle(api.CancelTopUp, w.cancelTopUp).WithPreview(),
	}
}

// Start takes over the late costs that the last run has saved.
func (w *Wallets) Start(context.Context) error {
	component.Within(time.Second, w.recorder.late.load) // A disk may hang.
	return nil
}

// Run implements component.Component.
func (w *Wallets) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { w.recorder.late.run(ctx) })

	// A stopping gateway leaves the checkpoints to the others.
	untilStop, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(w.process.Stopping, stop)
	tasks.Go(func() { w.recorder.run(untilStop) })
	for {
		state := w.store.State()
		w.customers.Follow()
		w.recorder.wake()
		select {
		case <-ctx.Done():
			return
		case <-state.Replaced():
		}
	}
}

// Shutdown hands over or saves the late costs.
func (w *Wallets) Shutdown() []component.Step {
	return []component.Step{{In: component.Save, Do: w.recorder.late.close}}
}

// Warnings names the top-ups that have no effect, and the balances that may be wrong. It uses no disk and no network.
func (w *Wallets) Warnings() []string {
	if w.allowances.gateway.Snapshot() == nil { // The gateway is still starting.
		return nil
	}
	return append(w.health.strayTopUps(w.allowances.conf().Policies), w.recorder.warnings()...)
}

// Doubts implements [customers.Credit].
func (w *Wallets) Doubts(c *customer.Customer, now time.Time) []string {
	return doubtsOf(c, now.Add(-showDoubtFor))
}

// Describe implements [customers.Credit].
func (w *Wallets) Describe(ctx context.Context, state *control.State, c *customer.Customer, view *api.CustomerDetails) {
	now := time.Now()
	view.TopUps = w.topUpViews(state, c.Name, now)
	quotas := w.allowances.quotas()
	for i, l := range view.Left {
		if q, exists := quotas[l.Policy]; exists && len(c.Credits) > 0 {
			view.Left[i].Overdrawn = overdrawn(w.recorder.balances(ctx, q, mono.Now(), c)[0])
		}
	}
}

// SharedName implements [customers.Credit]. Policies other than quotas keep their present name, because a mismatch affects them
// only during the rename.
func (w *Wallets) SharedName(present string) string {
	q, exists := w.allowances.quotas()[present]
	if !exists {
		return present
	}
	return w.health.storedName(context.Background(), q, "")
}

// values are the entries that a commit writes.
type values = map[string]string

// some lists the first few names.
func some(names []string) string { return printable.List(names, 5) }
