package customers

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/gateway/request"
	"weir/internal/admin/api"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/usage/invoice"
)

const (
	maxShownKeys = 100
	billTimeout  = 15 * time.Second
	syncTimeout  = 500 * time.Millisecond
)

// latest returns the state for a read, which then sees what was just written at another gateway. If the store is away, that is
// this gateway's copy. Without even that, an empty list would be wrong.
func (r *Registry) latest(ctx context.Context) (*control.State, error) {
	if _, err := r.store.Confirmed(); err == nil && r.from.Store.Shared() {
		ctx, cancel := context.WithTimeout(ctx, syncTimeout)
		defer cancel()
		_, _ = r.store.Sync(ctx)
	}
	r.Follow()
	if why := r.lacksState(); why != "" {
		return nil, fmt.Errorf("%w: %s", api.ErrUnavailable, why)
	}
	return r.state(), nil
}

// InZone returns a time in usage.timezone, in which operators write them.
func (r *Registry) InZone(t time.Time) time.Time {
	if t.IsZero() || t.Year() >= 9999 { // an offset could lead beyond what JSON holds
		return t.UTC()
	}
	return t.In(r.zone)
}

func (r *Registry) customerView(c *customer.Customer, now time.Time) api.Customer {
	view := api.Customer{Name: c.Name, Plan: c.Plan, Suspended: c.Suspended, Source: "api", Limits: r.limitViews(c.Limits, now)}
	if r.directory.InFile(c.Name) {
		view.Source = "file"
	}
	if n := len(c.History); n > 0 {
		view.Since = r.InZone(c.History[n-1].From)
	}
	if len(c.Ahead) > 0 {
		view.Next = &api.PlanPeriod{From: r.InZone(c.Ahead[0].From), Plan: c.Ahead[0].Plan}
	}
	view.Details = c.Details
	if err := r.allowances.checkPlan(c.Plan); err != nil {
		view.Warnings = append(view.Warnings, err.Error())
	}
	view.Warnings = append(view.Warnings, r.credit.Doubts(c, now)...)
	for _, l := range c.Limits {
		if hasEnded(l.Until, now) {
			continue
		}
		if _, err := r.allowances.limitOf(l.Policy, &api.LimitChange{Limit: new(config.Units(l.Limit)), Burst: config.Units(l.Burst)}, now); err != nil {
			view.Warnings = append(view.Warnings, "a custom limit has no effect: "+err.Error())
		}
		isShared := func(p config.Policy) bool { return p.Name == l.Policy && len(p.Dimensions) == 0 }
		if slices.ContainsFunc(r.conf().Policies, isShared) {
			view.Warnings = append(view.Warnings,
				"the policy "+l.Policy+" has one counter shared by all clients; set the policy's `dimensions` to [customer] to count each customer separately")
		}
	}
	return view
}

func (r *Registry) keyView(k stored.Key, now time.Time) api.APIKey {
	view := api.APIKey{
		ID:         k.ID(),
		Customer:   k.Customer,
		Name:       k.Name,
		Scopes:     k.Scopes,
		State:      stateOf(k, now),
		Created:    r.InZone(stored.Time(k.Created)),
		Expires:    r.InZone(stored.Time(k.Expires)),
		Revoked:    r.InZone(stored.Time(k.Revoked)),
		LastUsed:   r.InZone(r.directory.LastUse(k.ID())),
		ReplacedBy: k.ReplacedBy,
		Source:     cmp.Or(k.Origin, "api"),
	}
	if view.State == api.KeyActive && r.directory.Customer(k.Customer) == nil {
		view.Warnings = []string{"the key is refused, because this gateway has no such customer"}
	}
	return view
}

func stateOf(k stored.Key, now time.Time) string {
	switch {
	case k.Revoked != 0:
		return api.KeyRevoked
	case k.EndedBy(now):
		return api.KeyExpired
	}
	return api.KeyActive
}

// keyViews describes keys with their last use at any gateway.
func (r *Registry) keyViews(ctx context.Context, keys []stored.Key) []api.APIKey {
	var ids []string
	for _, k := range keys {
		ids = append(ids, k.ID())
	}
	r.uses.refresh(ctx, ids)
	views := []api.APIKey{}
	for _, k := range keys {
		views = append(views, r.keyView(k, time.Now()))
	}
	return views
}

func contains(text, lowerPart string) bool {
	return lowerPart == "" || strings.Contains(strings.ToLower(text), lowerPart)
}

func (r *Registry) listCustomers(c *api.Call, q api.CustomersQuery) (page api.CustomerPage, err error) {
	if _, err := r.latest(c.Context()); err != nil {
		return page, err
	}
	found, total := findCustomers(r.directory, q)
	page.Total = total
	if q.ByMatch() {
		found = bestMatches(found, q.Search, q.Size())
	}
	if len(found) > q.Size() {
		found = found[:q.Size()]
		page.Next = found[len(found)-1].Name
	}
	page.Customers = []api.Customer{}
	for _, one := range found {
		page.Customers = append(page.Customers, r.customerView(one, time.Now()))
	}
	return page, nil
}

// findCustomers returns the matches after q.After in order of name, and the number of all matches.
// Unless they are to be sorted by match, it returns at most one more than a page.
func findCustomers(directory *customer.Directory, q api.CustomersQuery) (found []*customer.Customer, total int) {
	search := strings.ToLower(q.Search)
	matches := func(c *customer.Customer) bool {
		otherPlan := q.Plan != "" && c.Plan != q.Plan
		return !otherPlan && (c.Suspended || !q.Suspended) && contains(c.Name, search)
	}
	for c := range directory.Sorted(q.After) {
		if len(found) > q.Size() && !q.ByMatch() {
			break
		}
		if matches(c) {
			found = append(found, c)
		}
	}
	if search != "" || q.Suspended { // The directory counts customers only by plan.
		for c := range directory.Sorted("") {
			if matches(c) {
				total++
			}
		}
		return found, total
	}
	for plan, customers := range directory.Plans() {
		if q.Plan == "" || plan == q.Plan {
			total += customers
		}
	}
	return found, total
}

// bestMatches returns the customers whose names are closest to a search, which they all contain. Ties keep their order.
func bestMatches(found []*customer.Customer, search string, most int) []*customer.Customer {
	var exact, beginning, others []*customer.Customer
	lower := strings.ToLower(search)
	for _, c := range found {
		switch {
		case c.Name == search:
			exact = append(exact, c)
		case strings.HasPrefix(strings.ToLower(c.Name), lower):
			beginning = append(beginning, c)
		default:
			others = append(others, c)
		}
	}
	byLength := func(a, b *customer.Customer) int { return len(a.Name) - len(b.Name) }
	slices.SortStableFunc(beginning, byLength)
	slices.SortStableFunc(others, byLength)
	return slices.Concat(exact, beginning, others)[:min(most, len(found))]
}

// allIDs yields the ids of the store's keys and the file's, in order and each once.
func (r *Registry) allIDs(state *control.State) iter.Seq[string] {
	return func(yield func(string) bool) {
		listed := r.directory.FileKeys()
		for e := range state.Entries(stored.KeyPrefix) {
			id := strings.TrimPrefix(e.Key, stored.KeyPrefix)
			for ; len(listed) > 0 && listed[0] <= id; listed = listed[1:] {
				if listed[0] != id && !yield(listed[0]) {
					return
				}
			}
			if !yield(id) {
				return
			}
		}
		slices.Values(listed)(yield)
	}
}

func (r *Registry) listKeys(c *api.Call, q api.APIKeysQuery) (page api.APIKeyPage, err error) {
	state, err := r.latest(c.Context())
	if err != nil {
		return page, err
	}
	ids := r.allIDs(state)
	if q.Customer != "" {
		own := r.directory.KeysOf(q.Customer)
		if len(own) == 0 && r.directory.Customer(q.Customer) == nil {
			return page, NotFound(q.Customer)
		}
		ids = slices.Values(own)
	}
	search := strings.ToLower(q.Search)
	now := time.Now()
	var keys []stored.Key
	for id := range ids {
		if id <= q.After {
			continue
		}
		k, ok := r.keyIn(state, id)
		matches := contains(id, search) || contains(k.Customer, search) || contains(k.Name, search)
		if !ok || !matches || q.State != "all" && q.State != stateOf(k, now) {
			continue
		}
		if len(keys) == q.Size() {
			page.Next = keys[len(keys)-1].ID()
			break
		}
		keys = append(keys, k)
	}
	page.Keys = r.keyViews(c.Context(), keys)
	return page, nil
}

func (r *Registry) showKey(c *api.Call, p api.APIKeyPath) (view api.APIKey, err error) {
	id, err := keyID(c, p)
	if err != nil {
		return view, err
	}
	state, err := r.latest(c.Context())
	if err != nil {
		return view, err
	}
	k, ok := r.keyIn(state, id)
	if !ok {
		return view, noKey(id)
	}
	return r.keyViews(c.Context(), []stored.Key{k})[0], nil
}

func (r *Registry) showCustomer(c *api.Call, p api.CustomerPath) (view api.CustomerDetails, err error) {
	state, err := r.latest(c.Context())
	if err != nil {
		return view, err
	}
	found := r.directory.Customer(p.Name)
	if found == nil {
		return view, NotFound(p.Name)
	}
	now := time.Now()
	view.Customer = r.customerView(found, now)
	view.History = r.historyOf(c.Context(), found)

	var working, ended []stored.Key
	for _, id := range r.directory.KeysOf(p.Name) {
		if k, ok := r.keyIn(state, id); ok && k.EndedBy(now) {
			ended = append(ended, k)
		} else if ok {
			working = append(working, k)
		}
	}
	keys := slices.Concat(working, ended)
	view.KeyCount = len(keys)
	view.Keys = r.keyViews(c.Context(), keys[:min(len(keys), maxShownKeys)])
	view.Warnings = append(view.Warnings, r.blocked(found)...)
	view.Left = r.limits(found)
	for i := range view.Left {
		view.Left[i].Until = r.InZone(view.Left[i].Until)
	}
	view.Refusals = r.from.Refusals(c.Context(), p.Name)
	r.credit.Describe(c.Context(), state, found, &view)
	view.Bill = r.bill(c.Context(), p.Name, now)
	return view, nil
}

// blocked returns a warning if a block refuses all of a customer's requests.
func (r *Registry) blocked(c *customer.Customer) []string {
	rules := r.from.Gateway.Snapshot().Rules
	req := request.Blank(rules, "", mono.Now())
	req.SetCaller(request.Caller{Name: c.Name, Customer: c, Plan: c.Plan, Proof: request.ByKey})
	b := r.from.Gateway.Blocks.OfValues(req)
	if b == nil || b.Dimension != "customer" && b.Dimension != "plan" {
		return nil
	}
	return []string{fmt.Sprintf("%s=%s is blocked, so its requests get 403: see weir blocks", b.Dimension, b.Shown(rules))}
}

func (r *Registry) bill(ctx context.Context, name string, now time.Time) api.CustomerBill {
	bill := api.CustomerBill{Month: now.In(r.zone).Format("2006-01"), Invoices: []invoice.Invoice{}}
	if !slices.Contains(r.conf().Usage.By, "customer") {
		bill.Error = "usage is not recorded by customer; add `customer` to usage.by"
		return bill
	}
	ctx, cancel := context.WithTimeout(ctx, billTimeout)
	defer cancel()
	statement, err := r.from.Invoices(ctx, url.Values{"month": {bill.Month}, "where.customer": {name}})
	if err != nil {
		bill.Error = err.Error()
		return bill
	}
	bill.Invoices = append(bill.Invoices, statement.Invoices...)
	bill.Complete = statement.Complete
	bill.Closed = statement.Closing != nil
	return bill
}
