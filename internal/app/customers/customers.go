// Package customers keeps the gateway's directory of customers and API keys equal to the control store, and serves their admin API.
//
// The directory follows each commit by its changes. It never waits for a reload, and a commit compiles no configuration.
package customers

import (
	"context"
	"iter"
	"net/url"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/gateway"
	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/app/controlstore"
	"weir/internal/app/reloader"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/fleet"
	"weir/internal/monitor/events"
	"weir/internal/telemetry/event"
	"weir/internal/usage/invoice"
)

// Sources are what the component needs of the others.
type Sources struct {
	Gateway  *gateway.Gateway
	Fleet    *fleet.Fleet
	Config   *reloader.Reloader
	Store    *controlstore.Store
	Invoices func(context.Context, url.Values) (*invoice.Statement, error)
	History  func(ctx context.Context, name string) ([]customer.Period, error)
	Refusals func(ctx context.Context, name string) api.Refusals
	Emit     func(event.Event, events.Data)
	EmitAll  emitAll
}

// emitAll publishes events, and waits until they are in the journal.
type emitAll = func(context.Context, iter.Seq2[event.Event, events.Data])

// Credit keeps the customers' top-ups.
type Credit interface {
	// Record completes a change of a customer's limits, and returns warnings. before is nil for a new customer.
	Record(call *api.Call, name string, before *customer.Customer) []string
	// Doubts returns a warning for each of a customer's balances that may be wrong.
	Doubts(c *customer.Customer, now time.Time) []string
	// Describe adds the top-ups and debts to a view that has the customer's limits.
	Describe(ctx context.Context, state *control.State, c *customer.Customer, view *api.CustomerDetails)
	// SharedName returns the name under which a new custom limit counts at every gateway, even during a rename of its policy.
	SharedName(policy string) string
	// Thresholds returns the quota.threshold events that are due and unsent. Calls don't overlap.
	Thresholds(ctx context.Context, list func() []*customer.Customer) []Notice
}

// Registry is the component.
type Registry struct {
	component.Base
	process   component.Process
	from      Sources
	store     *control.Store
	directory *customer.Directory
	uses      *lastUses
	rewind    rewindGuard
	limits    func(*customer.Customer) []policy.CustomerLimit
	zone      *time.Location // of usage.timezone, which needs a restart

	// following guards follower, unrevoked and restoredAt. Nothing waits for a disk or the network while it is held.
	following  sync.Mutex
	follower   stored.Follower
	unrevoked  map[string]string // entries of keys and customers that a restore elsewhere has let in again; they stay shut out here
	restoredAt uint64            // the revision of that restore

	applied atomic.Pointer[applied] // nil before the start

	allowances *allowances
	credit     Credit
	created    time.Time
}

// applied is what the directory has.
type applied struct {
	state   *control.State
	damaged []string
}

// New returns the component.
func New(p component.Process, from Sources) *Registry {
	r := &Registry{process: p, from: from, store: from.Store.Control(), directory: from.Gateway.Customers, zone: p.Conf.Usage.Location()}
	r.created = time.Now()
	r.follower.Directory = r.directory
	r.rewind.process = p
	r.rewind.store = r.store
	r.rewind.applies = func() bool { return r.needsStore() && !from.Store.Shared() }
	r.uses = newLastUses(p, r.directory, from.Fleet)
	r.allowances = &allowances{gateway: from.Gateway, directory: r.directory, zone: r.zone}
	from.Config.OnStore(r.Follow)
	return r
}

// SetCredit says who keeps the top-ups. That component needs this one, so it can't be one of the Sources.
// Call it once, while the gateway is being built.
func (r *Registry) SetCredit(credit Credit) {
	r.credit = credit
	r.allowances.sharedName = credit.SharedName
}

// SetLimits says who knows what a customer has left. That needs the component's warnings, so it can't be one of the Sources.
// Call it once, while the gateway is being built.
func (r *Registry) SetLimits(limits func(*customer.Customer) []policy.CustomerLimit) {
	r.limits = limits
}

// Routes implements component.Component.
func (r *Registry) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.ListPlans, r.listPlans),
		api.Handle(api.ListCustomers, r.listCustomers),
		api.Handle(api.GetCustomer, r.showCustomer),
		api.Handle(api.CreateCustomer, r.createCustomer).WithPreview(),
		api.Handle(api.ChangeCustomer, r.changeCustomer).WithPreview(),
		api.Handle(api.DeleteCustomer, r.deleteCustomer),
		api.Handle(api.MoveCustomers, r.moveCustomers),
		api.Handle(api.ListAPIKeys, r.listKeys),
		api.Handle(api.GetAPIKey, r.showKey),
		api.Handle(api.CreateAPIKey, r.createKey).WithPreview(),
		api.Handle(api.RevokeAPIKey, r.revokeKey).WithPreview(),
		api.Handle(api.RotateAPIKey, r.rotateKey),
		api.Handle(api.ImportAPIKeys, r.importKeys),
	}
}

// Start fills the directory. It first fetches what this gateway has missed, so that a key revoked meanwhile never passes.
func (r *Registry) Start(ctx context.Context) error {
	if r.needsStore() && r.from.Store.Shared() {
		r.catchUp(ctx)
	}
	r.Follow()
	r.directory.SetIncomplete(r.lacksState() != "")
	conf := r.from.Config.Conf()
	for _, warning := range r.strandedLimits(func(policy string) bool { return !hasPolicy(conf, policy) }) {
		r.process.Log.Warn("configuration warning", "warning", warning) // The edit may have arrived with this start.
	}
	component.Within(time.Second, func() { r.uses.load() }) // a disk may hang
	if r.store.Status().Entries >= rowsAtOnce {
		debug.FreeOSMemory() // reading so many entries takes several times their memory
	}
	return nil
}

// Run implements component.Component.
func (r *Registry) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { r.uses.run(ctx) })
	tasks.Go(func() { r.watchStore(ctx) })
	tasks.Go(func() { r.applySchedule(ctx) })

	// A stopping gateway leaves the work that any gateway can do to the others.
	untilStop, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(r.process.Stopping, stop)
	tasks.Go(func() { r.maintain(untilStop) })
	tasks.Go(func() { r.newAnnouncer().run(untilStop) })
	tasks.Go(func() { r.commitSchedule(untilStop) })
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.state().Replaced():
			r.Follow()
		}
	}
}

// Shutdown saves when the keys were last used, and the store's position.
func (r *Registry) Shutdown() []component.Step {
	return []component.Step{
		{In: component.Save, Do: r.uses.close},
		{In: component.Save, Do: r.rewind.close},
	}
}

// state returns the state that the directory has.
func (r *Registry) state() *control.State { return r.applied.Load().state }

func (r *Registry) conf() *config.Config { return r.from.Config.Conf() }

// needsStore reports whether requests depend on the store's customers and keys.
func (r *Registry) needsStore() bool {
	conf := r.conf()
	return conf.TrustsCustomer() || slices.ContainsFunc(conf.Routes, func(route config.Route) bool { return route.Auth != nil })
}

// Follow brings the directory to the store's state, and reports the commits that this process wrote.
func (r *Registry) Follow() {
	was, now := r.advance()
	if was == nil || was == now {
		return
	}
	if was.Revision == 0 {
		r.directory.SetIncomplete(r.lacksState() != "")
	}
	commits, _ := now.Since(was.Position)
	for _, c := range commits {
		if r.from.Config.Wrote(c) {
			r.report(c)
		}
	}
}

func (r *Registry) advance() (was, now *control.State) {
	r.following.Lock()
	defer r.following.Unlock()
	was, now = r.follower.State(), r.store.State()
	if was == now {
		return was, now
	}
	if was != nil && was.Log != now.Log {
		r.noticeUnrevokedLocked(was, now)
	}
	r.directory.Advance(time.Now())
	r.follower.Follow(now)
	for key, value := range r.unrevoked {
		r.follower.Put(key, value)
	}
	r.applied.Store(&applied{state: now, damaged: r.follower.Damaged()})
	return was, now
}
