package robustness

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"weir/tests/servers"
)

const trialUnits = 20

// withCredit adds a route whose quota never renews to a configuration.
func withCredit(file string) string {
	return strings.Replace(file, "policies:\n", fmt.Sprintf(`  - {name: credit, match: {path: /credit}, respond: {}, auth: {require: [key]}}
policies:
  - {name: credit, routes: [credit], dimensions: [customer], algorithm: quota, limit: %d, window: never, scope: cluster, status: 402}
`, trialUnits), 1)
}

// buyer is a customer with prepaid credit. Its model is one number.
type buyer struct {
	*fleet
	key      *apiKey
	payments []int // The index is the top-up's ID.
	left     int
}

// TestCredit checks that a customer gets exactly what it bought, through orderly operations.
func TestCredit(t *testing.T) {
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
			f.signUp("buyer", "free")
			b := &buyer{fleet: f, key: f.newKey("buyer"), left: trialUnits}
			operations := b.operations()
			for _, i := range f.random.Perm(len(operations)) {
				b.buy()
				b.spend(f.random.IntN(b.left + 1))
				f.do(operations[i])
				b.pay(f.random.IntN(len(b.payments)))
				if f.random.IntN(2) == 0 {
					b.spendAll()
				}
			}
			b.spendAll()
		})
	}
}

func (b *buyer) operations() []operation {
	return []operation{
		{name: "rolling restart", run: rollingRestart},
		{name: "rolling update", run: rollingUpdate},
		{name: "scale to 1, 5 and 2", run: scale},
		{name: "restart of all", run: restartAll},
		{name: "change the plan", run: func(f *fleet) {
			must(f.t, f.pick().api("PATCH", "/api/v1/customers/buyer", map[string]string{"plan": "gold"}, nil))
		}},
		{name: "call without a limit for a while", run: func(*fleet) {
			b.spendAll() // Free calls would use up what is left of the trial.
			b.buy()
			b.setLimit(`{"limit": -1}`)
			for range 30 {
				b.expect(b.pick(), http.StatusOK)
			}
			b.setLimit("null")
		}},
		{name: "top up and restore a backup", run: func(f *fleet) {
			var backup json.RawMessage
			must(f.t, f.pick().api("GET", "/api/v1/control/backup", nil, &backup))
			b.buy()
			must(f.t, f.pick().api("POST", "/api/v1/control/restore", backup, nil))
		}},
	}
}

// setLimit sets the buyer's own limit at each gateway, so that all have it.
func (b *buyer) setLimit(limit string) {
	for _, g := range b.members {
		must(b.t, g.api("PATCH", "/api/v1/customers/buyer", json.RawMessage(`{"limits": {"credit": `+limit+`}}`), nil))
	}
}

func (b *buyer) buy() {
	units := 1 + b.random.IntN(60)
	b.payments = append(b.payments, units)
	b.left += units
	b.pay(len(b.payments) - 1)
}

// pay sends a top-up to all gateways at once. Each has it when it answers.
func (b *buyer) pay(id int) {
	b.history.note("send the top-up %d of %d units", id, b.payments[id])
	body := map[string]any{"policy": "credit", "units": b.payments[id], "id": fmt.Sprint(id)}
	errs := make([]error, len(b.members))
	var calls sync.WaitGroup
	for i, g := range b.members {
		calls.Go(func() { errs[i] = g.api("POST", "/api/v1/customers/buyer/top-ups", body, nil) })
	}
	calls.Wait()
	must(b.t, errors.Join(errs...))
}

func (b *buyer) spend(units int) {
	b.history.note("spend %d of %d units", units, b.left)
	for range units {
		b.expect(b.pick(), http.StatusOK)
		b.left--
	}
}

func (b *buyer) spendAll() {
	b.spend(b.left)
	for _, g := range b.members {
		b.expect(g, http.StatusPaymentRequired)
	}
}

// expect repeats a request until its answer is final, and checks that.
func (b *buyer) expect(g *gateway, want int) {
	var status int
	eventually(b.t, "the buyer gets a final answer", func() bool {
		req, err := http.NewRequest("GET", "http://"+g.web+"/credit", nil)
		must(b.t, err)
		req.Header.Set("x-api-key", b.key.Key)
		resp, err := client.Do(req)
		must(b.t, err)
		resp.Body.Close()
		status = resp.StatusCode
		return resp.Header.Get("Retry-After") == ""
	})
	if status != want {
		b.t.Fatalf("with %d units left, the buyer gets %d at %s, want %d", b.left, status, g, want)
	}
}
