package robustness

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/tests/servers"
)

// soldPolicy is the policy whose higher limit comes from the plan gold. Its members are the customers that have that plan.
const soldPolicy = "quota"

// goldFee is what the plan gold costs a month.
const goldFee = 49

// TestCustomers makes each tenant a customer with a key, in a control store that the fleet shares. The model stays the same: a
// change of plan is a change of the customer's limit, and a valid key that is refused is a request without an answer.
func TestCustomers(t *testing.T) {
	prepare(t)
	t.Parallel()
	first := number(t, "SEED", 1)
	for seed := first; seed < first+(number(t, "SEEDS", 3)+2)/3; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			control := servers.StartPostgres(t)
			f := newFleet(t, seed, storeOf(seed))
			f.watched = true
			f.control = control.DSN
			f.start(f.create(), f.create(), f.create())
			for _, c := range f.load.tenants {
				f.signUp(c.name, planOf(f.plan.find(soldPolicy), c.name))
				c.key.Store(f.newKey(c.name))
			}
			time.Sleep(newsTime)
			f.load.start(seed, 100)
			f.load.tryEndedKeys(seed)
			f.do(operation{name: "revoke a key", run: replaceKey})
			for i := range operationsPerSeed + 1 {
				f.serve()
				f.do(f.drawFrom([][]operation{customerOperations, fleetOperations}[i%2]))
			}
			f.do(operation{name: "change a plan", run: changePlan})
			f.audit()
		})
	}
}

var customerOperations = []operation{
	{"change a plan", 4, changePlan},
	{"change a plan and undo that", 2, undoPlan},
	{"revoke a key", 1, replaceKey},
	{"revoke a key while a gateway is down", 2, revokeWhileDown},
	{"revoke a key and restore a backup", 2, revokeAndRestore},
	{"suspend a customer", 1, suspend},
}

// fleetOperations are those that a fleet with customers also lives through.
var fleetOperations = []operation{
	{"rolling restart", 2, rollingRestart},
	{"rolling update", 2, rollingUpdate},
	{"scale to 1, 5 and 2", 1, scale},
	{"restart of all", 2, restartAll},
	{"kill -9 and restart", 2, killAndRestart},
	{"short pause", 1, shortPause},
	{"ask each gateway", 2, askEach},
	{"ask for the invoices", 1, askForInvoice},
}

// sellingFile is plan.file for a fleet with customers.
func (p plan) sellingFile(control string) string {
	sold := p.find(soldPolicy)
	plain := sold
	plain.members = nil
	text := strings.ReplaceAll(p.with(plain).file(), "pool: app}", "pool: app, auth: {require: [key]}}")
	text = strings.Replace(text, "routes: ["+soldPolicy+"], dimensions: [tenant]", "routes: ["+soldPolicy+"], dimensions: [customer]", 1)
	text = withCredit(text)
	return text + fmt.Sprintf(`control: {postgres: %q}
plans:
  - {name: free}
  - name: gold
    limits: {%s: {limit: %d}}
    fee: {amount: %d, currency: EUR}
    prices: [{name: requests, measure: requests, currency: EUR, included: 100, price: 2}]
`, control, soldPolicy, sold.higherLimit(), goldFee)
}

func planOf(p policy, tenant string) string {
	if slices.Contains(p.members, tenant) {
		return "gold"
	}
	return "free"
}

type apiKey struct{ Key, ID string }

func (f *fleet) signUp(name, plan string) {
	must(f.t, f.pick().api("POST", "/api/v1/customers", map[string]string{"name": name, "plan": plan}, nil))
}

func (f *fleet) newKey(customer string) *apiKey {
	key := new(apiKey)
	must(f.t, f.pick().api("POST", "/api/v1/api-keys", map[string]string{"customer": customer}, key))
	return key
}

func (f *fleet) pickTenant() *tenant { return f.load.tenants[f.random.IntN(len(f.load.tenants))] }

// switchPlan gives a tenant the other plan, by send. Both plans may apply until a second after that.
func (f *fleet) switchPlan(t *tenant, send func(plan string)) {
	p := f.plan.find(soldPolicy)
	if planOf(p, t.name) == "gold" {
		p.members = slices.DeleteFunc(slices.Clone(p.members), func(name string) bool { return name == t.name })
	} else {
		p.members = append(slices.Clone(p.members), t.name)
	}
	endOld := f.endPlan
	defer endOld()
	f.plan = f.plan.with(p)
	f.endPlan = f.history.begin(event{kind: mayApply, plan: f.plan, text: t.name + " gets " + planOf(p, t.name)})
	send(planOf(p, t.name))
	time.Sleep(newsTime)
}

func (f *fleet) setPlan(g *gateway, t *tenant) {
	f.switchPlan(t, func(plan string) {
		must(f.t, g.api("PATCH", "/api/v1/customers/"+t.name, map[string]string{"plan": plan}, nil))
	})
}

func changePlan(f *fleet) { f.setPlan(f.pick(), f.pickTenant()) }

func undoPlan(f *fleet) {
	g, t := f.pick(), f.pickTenant()
	f.setPlan(g, t)
	f.history.begin(event{kind: undoesPlan, text: t.name})()
	var changes []struct{ ID int }
	must(f.t, g.api("GET", "/api/v1/changes?only=customers&limit=1", nil, &changes))
	f.switchPlan(t, func(string) {
		must(f.t, f.pick().api("POST", fmt.Sprintf("/api/v1/changes/%d/revert", changes[0].ID), nil, nil))
	})
}

// retireKey gives a tenant a new key, which it uses after a second. It returns the old one once no request has that.
func (f *fleet) retireKey(t *tenant) *apiKey {
	next := f.newKey(t.name)
	time.Sleep(newsTime)
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.key.Swap(next)
}

func (f *fleet) revoke(g *gateway, key *apiKey) {
	f.history.note("revoke %s at %s", key.ID, g)
	must(f.t, g.api("POST", "/api/v1/api-keys/"+key.ID+"/revoke", nil, nil))
	f.history.endKey(key)
}

func replaceKey(f *fleet) { f.revoke(f.pick(), f.retireKey(f.pickTenant())) }

func revokeWhileDown(f *fleet) {
	key, members := f.retireKey(f.pickTenant()), f.shuffled()
	f.restartWith(members[0], func() {
		f.revoke(members[1], key)
		time.Sleep(newsTime)
	})
}

func revokeAndRestore(f *fleet) {
	key := f.retireKey(f.pickTenant())
	var backup json.RawMessage
	must(f.t, f.pick().api("GET", "/api/v1/control/backup", nil, &backup))
	f.revoke(f.pick(), key)
	time.Sleep(newsTime)
	f.history.note("restore the control store")
	must(f.t, f.pick().api("POST", "/api/v1/control/restore", backup, nil))
}

func suspend(f *fleet) {
	name := fmt.Sprint("suspended-", len(f.history.events))
	f.signUp(name, "free")
	key := f.newKey(name)
	must(f.t, f.pick().api("PATCH", "/api/v1/customers/"+name, map[string]bool{"suspended": true}, nil))
	f.history.endKey(key)
}

// endedKeys are the keys that were revoked or suspended, and the responses to requests with them.
type endedKeys struct {
	mu      sync.Mutex
	keys    []*apiKey
	since   []time.Duration
	refused int
	passed  []string
}

func (h *history) endKey(key *apiKey) {
	h.ended.mu.Lock()
	defer h.ended.mu.Unlock()
	h.ended.keys = append(h.ended.keys, key)
	h.ended.since = append(h.ended.since, h.now())
}

// endedBefore returns the keys that had ended by a time.
func (e *endedKeys) endedBefore(at time.Duration) []*apiKey {
	e.mu.Lock()
	defer e.mu.Unlock()
	n, _ := slices.BinarySearch(e.since, at)
	return e.keys[:n:n]
}

// tryEndedKeys sends each key that ended a second ago or earlier, until stop.
func (l *load) tryEndedKeys(seed uint64) {
	random := rand.New(rand.NewPCG(seed, 100))
	l.clients.Go(func() {
		for l.history.now() < maxLoadTime {
			select {
			case <-l.done:
				return
			case <-time.After(20 * time.Millisecond):
			}
			keys := l.history.ended.endedBefore(l.history.now() - newsTime)
			for _, g := range l.targets(random) {
				if len(keys) > 0 {
					key := keys[max(0, len(keys)-1-random.IntN(2)*random.IntN(len(keys)))] // mostly the latest
					l.clients.Go(func() { l.tryEndedKey(g, key) })
				}
			}
		}
	})
}

func (l *load) tryEndedKey(g *gateway, key *apiKey) {
	req, _ := http.NewRequest("POST", "http://"+g.web+"/"+soldPolicy, nil) // the URL is valid
	req.Header.Set("x-api-key", key.Key)
	began := l.history.now()
	resp, err := client.Do(req)
	if err != nil {
		return
	}
	resp.Body.Close()
	e := &l.history.ended
	e.mu.Lock()
	defer e.mu.Unlock()
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		e.refused++
	} else {
		e.passed = append(e.passed, fmt.Sprintf("%v the key %s at %s gets %s\n\tbreaks %q",
			span{began, l.history.now()}, key.ID, g, resp.Status, "no revoked key passes after a second"))
	}
}

// judgeCustomers returns the violations of the invariants that only a fleet with customers has.
func judgeCustomers(h *history) (violations []string) {
	if len(h.ended.keys) == 0 { // a run with customers begins by revoking a key
		return nil
	}
	violations = slices.Clone(h.ended.passed)
	if h.ended.refused == 0 {
		violations = append(violations, "no revoked key was ever refused")
	}
	for _, b := range h.bills {
		if b.err == nil {
			violations = append(violations, h.judgePlans(b)...)
		}
		invoices := map[string]int{}
		for _, i := range b.Invoices {
			invoices[i.Payer.Customer]++
			if i.Payer.Customer != "" && invoices[i.Payer.Customer] == 2 {
				violations = append(violations, fmt.Sprintf("%v\n\tbreaks %q: %s has more", b, "one invoice a month", i.Payer.Customer))
			}
		}
	}
	return violations
}

// TestJudgeCustomers shows that each invariant of customers can fail. On 21 June, the customer leaves gold after a minute.
func TestJudgeCustomers(t *testing.T) {
	for _, c := range []struct {
		name   string
		status int // for the revoked key
		at     time.Duration
		fees   []string // one invoice each
		broken string
	}{
		{name: "ten days", status: 401, fees: []string{"16.33"}},
		{name: "one day", status: 403, at: time.Hour, fees: []string{"1.63"}},
		{name: "the key passes", status: 200, fees: []string{"16.33"}, broken: "no revoked key passes"},
		{name: "the key is limited", status: 429, fees: []string{"16.33"}, broken: "no revoked key passes"},
		{name: "the change is missed", status: 401, at: time.Hour, fees: []string{"16.33"}, broken: "equal the model"},
		{name: "no fee", status: 401, broken: "equal the model"},
		{name: "two invoices", status: 401, fees: []string{"16.33", ""}, broken: "one invoice a month"},
	} {
		gold, free := firstPlan().find(soldPolicy), firstPlan().find(soldPolicy)
		gold.members, free.members = []string{"acme"}, nil
		h := newHistory()
		h.start = time.Date(2026, 6, 21, 12, 0, 0, 0, time.UTC)
		h.events = []*event{
			{kind: mayApply, span: span{0, time.Minute}, plan: firstPlan().with(gold)},
			{kind: mayApply, span: span{time.Minute, forever}, plan: firstPlan().with(free)},
		}
		h.bills = []bill{{span: span{c.at, c.at}}}
		for _, amount := range c.fees {
			i := invoice{Lines: []line{{Plan: "gold", Measure: "days", Amount: amount}}}
			i.Payer.Customer = "acme"
			h.bills[0].Invoices = append(h.bills[0].Invoices, i)
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.status) }))
		key := &apiKey{Key: "revoked"}
		h.endKey(key)
		(&load{history: h}).tryEndedKey(&gateway{web: server.Listener.Addr().String()}, key)
		server.Close()
		if told := strings.Join(judgeCustomers(h), "\n"); (told == "") != (c.broken == "") || !strings.Contains(told, c.broken) {
			t.Errorf("%s: violations are %q", c.name, told)
		}
	}
}
