package customers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/app/component"
	"weir/internal/base/backoff"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
)

const (
	catchUpTimeout = 1500 * time.Millisecond // at the start
	watchEvery     = 250 * time.Millisecond
	// silentAfter is how long a store may fail to confirm the state before this gateway asks its peers. A healthy one
	// confirms it every 2 seconds.
	silentAfter = 2500 * time.Millisecond
	// electionTime is how long the store may be away without a warning, as it is in a first start or a rolling restart.
	electionTime = 15 * time.Second
)

// catchUp waits briefly until the store or another gateway confirms the copy. With Raft, the gateways are the store, so
// waiting for an election would bring nothing that they lack.
func (r *Registry) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if r.from.Store.LearnFromPeers(ctx) || r.conf().Control.Backend() == "raft" {
		return
	}
	for {
		confirmed, err := r.store.Confirmed()
		if !confirmed.IsZero() || err != nil || !backoff.Sleep(ctx, 10*time.Millisecond) {
			return
		}
	}
}

// watchStore takes changes from the other gateways while the store is away for this one.
func (r *Registry) watchStore(ctx context.Context) {
	for backoff.Beat(ctx, watchEvery) {
		confirmed, err := r.store.Confirmed()
		silent := errors.Is(err, control.ErrAway) || err == nil && time.Since(confirmed) > silentAfter
		if silent && r.from.Store.Shared() && r.needsStore() {
			r.from.Store.LearnFromPeers(ctx)
		}
		r.directory.SetIncomplete(r.lacksState() != "")
		r.rewind.follow()
	}
}

// lacksState says why the directory may lack all stored keys, or returns "".
func (r *Registry) lacksState() string {
	const outcome = "this gateway would refuse every stored API key: "
	if err := errors.Join(r.store.Lost(), r.store.Missing()); err != nil {
		return outcome + err.Error()
	}
	have := r.applied.Load()
	if have != nil && have.state.Revision > 0 {
		return ""
	}
	if have == nil || r.store.State().Revision > 0 {
		return "customers and API keys are still loading"
	}
	confirmed, err := r.store.Confirmed()
	switch {
	case !r.from.Store.Shared(), !confirmed.IsZero() && !errors.Is(err, control.ErrRewound): // the store is known to be empty
		return ""
	case err != nil:
		return outcome + "it has no copy of the control store, and no other gateway has supplied one: " + err.Error()
	}
	return outcome + "it has no copy of the control store yet"
}

// Unready says why the gateway can't tell valid keys from others, or returns "". It is ready if no request needs the store.
func (r *Registry) Unready() string {
	if why := r.lacksState(); why != "" && r.needsStore() {
		return why
	}
	return ""
}

// Doubt says why the directory may lack a change of a customer from before a time, or returns "".
func (r *Registry) Doubt(until time.Time) string {
	if why := cmp.Or(r.lacksState(), r.rewind.problem()); why != "" {
		return why
	}
	if have := r.applied.Load(); have != nil && len(have.damaged) > 0 {
		return "stored entries can't be read: " + some(have.damaged)
	}
	if confirmed, err := r.store.Confirmed(); err != nil && r.from.Store.Shared() && confirmed.Before(until) {
		return "it is disconnected from the control store"
	}
	return ""
}

// Warnings says what an operator should know about customers and keys at this gateway. It uses no disk and no network.
func (r *Registry) Warnings() (all []string) {
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	confirmed, err := r.store.Confirmed()
	isBrief := time.Since(r.created) < electionTime || err != nil && time.Since(confirmed) < electionTime
	isDisconnected := err != nil && r.from.Store.Shared() && r.process.Stopping.Err() == nil
	switch why := r.Unready(); {
	case isBrief && r.from.Store.Shared():
	case why != "":
		add("not ready: %s", why)
	case isDisconnected && r.needsStore():
		since := "startup"
		if !confirmed.IsZero() {
			since = confirmed.UTC().Format(time.RFC3339)
		}
		add("disconnected from the control store since %s: this gateway learns about new, "+
			"revoked and suspended API keys and customers only from other gateways it can reach", since)
	}
	if r.keepsKeysToItself() {
		add("customers and API keys created or revoked here are not shared with the rest of the cluster: give all gateways the same `control` section")
	}
	if text := r.rewind.problem(); text != "" {
		add("%s", text)
	}
	if ids := r.placeholderKeys(); len(ids) > 0 {
		add("the API keys %s are placeholders such as NULL, which anyone can guess: revoke them with weir api-keys revoke ID", some(ids))
	}
	all = append(all, r.missingNextPlans(r.conf())...) // The alert plan_missing has the current plans.
	if have := r.applied.Load(); have != nil && len(have.damaged) > 0 {
		add("ignoring unreadable stored entries (%s): create them again", some(have.damaged))
	}
	return all
}

// keepsKeysToItself reports whether a gateway that verifies clients has taken changes which its cluster doesn't get.
func (r *Registry) keepsKeysToItself() bool {
	have := r.applied.Load()
	hasChanges := have != nil && have.state.Revision > 0
	return hasChanges && r.conf().Cluster.Enabled && !r.from.Store.Shared() && r.needsStore()
}

// placeholderKeys returns the sorted ids of the working keys that an earlier release has imported from a placeholder.
func (r *Registry) placeholderKeys() (ids []string) {
	state := r.store.State()
	for hash := range customer.PlaceholderHashes() {
		if k, ok := stored.KeyIn(state, hash.ID()); ok && customer.Hash(k.Hash) == hash && !k.EndedBy(time.Now()) {
			ids = append(ids, hash.ID())
		}
	}
	slices.Sort(ids)
	return ids
}

// removedPolicies returns a function that reports whether a reload removes a policy, with all its names.
func removedPolicies(active, file *config.Config) func(name string) bool {
	return func(name string) bool {
		wasInFile := slices.ContainsFunc(active.Policies, func(p config.Policy) bool { return !p.FromAPI() && slices.Contains(p.Names(), name) })
		return wasInFile && !hasPolicy(file, name)
	}
}

func hasPolicy(conf *config.Config, name string) bool {
	return slices.ContainsFunc(conf.Policies, func(p config.Policy) bool { return slices.Contains(p.Names(), name) })
}

// strandedLimits names the customers whose custom limits are for a policy that is gone.
func (r *Registry) strandedLimits(isGone func(policy string) bool) (warnings []string) {
	names := map[string][]string{} // by policy
	for c := range r.directory.Billable() {
		for _, l := range c.Limits {
			if !c.Deleted && !hasEnded(l.Until, time.Now()) {
				names[l.Policy] = append(names[l.Policy], c.Name)
			}
		}
	}
	for _, policy := range slices.Sorted(maps.Keys(names)) {
		if !isGone(policy) {
			continue
		}
		slices.Sort(names[policy])
		warnings = append(warnings, fmt.Sprintf("there is no policy %s, so the custom limits of %s have no effect: "+
			"if the policy was renamed, list %[1]s under its `former_names`", policy, some(slices.Compact(names[policy]))))
	}
	return warnings
}

func hasPlan(conf *config.Config, name string) bool {
	return slices.ContainsFunc(conf.Plans, func(p config.Plan) bool { return p.Name == name })
}

// missingPlans names the stored customers whose plan conf lacks.
func (r *Registry) missingPlans(conf *config.Config) (warnings []string) {
	warnings = r.missingNextPlans(conf)
	gone := r.directory.Plans()
	maps.DeleteFunc(gone, func(plan string, _ int) bool { return plan == "" || hasPlan(conf, plan) })
	if len(gone) == 0 {
		return warnings
	}
	for _, plan := range slices.Sorted(maps.Keys(gone)) {
		if names := r.storedCustomersOf(plan); len(names) > 0 {
			warnings = append(warnings, describeMissingPlan(plan, names))
		}
	}
	return warnings
}

// DescribeMissingPlan says who is refused because the file lacks a plan, and what to do.
func (r *Registry) DescribeMissingPlan(plan string) string {
	return describeMissingPlan(plan, r.storedCustomersOf(plan))
}

// storedCustomersOf returns the sorted names of a plan's customers that are not in the file.
func (r *Registry) storedCustomersOf(plan string) (names []string) {
	for c := range r.directory.Billable() {
		if c.Plan == plan && !r.directory.InFile(c.Name) {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	return names
}

func describeMissingPlan(plan string, customers []string) string {
	return fmt.Sprintf("the plan %q is not in the configuration file, so requests from %s (%s) get 403: "+
		"add the plan under `plans`, or run weir customers move --plan %[1]s --to PLAN",
		plan, printable.Count(len(customers), "customer"), some(customers))
}

// isStored reports whether the store has an entry for a customer, also a deleted one.
func (r *Registry) isStored(name string) bool {
	return len(stored.CustomerIn(r.store.State(), name).History) > 0
}

// Prepare warns of a file that drops a customer, plan or policy in use, or that revives stored keys.
func (r *Registry) Prepare(file *config.Config) (change component.Change, err error) {
	active := r.from.Config.Active()
	if active == nil {
		return change, nil
	}
	warn := func(format string, args ...any) {
		change.Warnings = append(change.Warnings, config.Fault{Message: "customers: " + fmt.Sprintf(format, args...)})
	}
	next := map[string]*config.Customer{}
	for i := range file.Customers {
		next[file.Customers[i].Name] = &file.Customers[i]
	}
	var unlisted []string
	for _, was := range active.Base.Customers {
		if next[was.Name] == nil && file.AdmitsUnknownCustomers() && !r.isStored(was.Name) {
			unlisted = append(unlisted, was.Name)
		}
	}
	if unlisted != nil {
		warn("customers removed from the configuration file (%s) can still authenticate with a token, certificate or password; "+
			"keep them in the file with `suspended: true`, or set `unknown_customer` to `deny` on the routes", some(unlisted))
	}
	for name, ids := range r.directory.OwnerlessKeys(time.Now()) {
		if next[name] != nil {
			warn("%s: %s%s", name, inheritedKeys, some(ids))
		}
	}
	for _, text := range append(r.missingPlans(file), r.strandedLimits(removedPolicies(active.Conf, file))...) {
		warn("%s", text)
	}
	return change, nil
}
