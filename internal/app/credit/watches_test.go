package credit

import (
	"strings"
	"testing"
	"time"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/admin/api"
	"weir/internal/base/mono"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/limiter"
)

// withTrial returns a gateway where acme has a limit of 100. charging has the quota's cost and settle.
func withTrial(t *testing.T, charging string) *fixture {
	credit := "  - {name: credit, dimensions: [customer], algorithm: quota, limit: 100, window: never, status: 402, " + charging + "}\n"
	f := startWith(t, strings.Replace(file(""), "policies:\n", "policies:\n"+credit, 1))
	f.create("acme", "free")
	return f
}

// withCredit is withTrial with a top-up of 6 units.
func withCredit(t *testing.T, charging string) *fixture {
	f := withTrial(t, charging)
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	return f
}

func withSettledCredit(t *testing.T) *fixture {
	return withCredit(t, "cost: 9, settle: response.status - 200")
}

// beginDowngrade lowers acme's limit to 0, but records no checkpoint.
func (f *fixture) beginDowngrade() {
	_, err := f.store.Change(f.t.Context(), f.recorder.commit("change customer"), func(state *control.State) (values, error) {
		changed := stored.CustomerIn(state, "acme")
		changed.Limits = []customer.Limit{{Policy: "credit"}}
		return values{stored.CustomerPrefix + "acme": changed.Encode()}, nil
	})
	must(f.t, err)
	f.registry.Follow()
}

func (f *fixture) requestOfAcme() *request.Request {
	r := request.Blank(f.allowances.gateway.Snapshot().Rules, "GET", mono.Now())
	r.Route = "api"
	r.Caller = request.Caller{Name: "acme", Customer: f.directory.Customer("acme")}
	return r
}

// startRequest charges a request's estimate. The function that it returns ends the request.
func (f *fixture) startRequest() (end func(cost int)) {
	s := f.allowances.gateway.Snapshot()
	bill := new(policy.Bill)
	if v := bill.Charge(s.Policies.ForRoute("api"), f.requestOfAcme(), nil); v.Refuses() {
		f.t.Fatalf("the request is rejected: %+v", v)
	}
	return func(cost int) {
		bill.Begin(200+cost, nil)
		bill.End(0)
		bill.Settle(mono.Now())
	}
}

func TestRequestsAroundTheWriteOfADowngradeAreCoveredOnce(t *testing.T) {
	f := withSettledCredit(t)
	k := f.recorder
	var ends [4]func(int)
	for i := range ends {
		ends[i] = f.startRequest()
	}
	f.beginDowngrade()
	k.due(t.Context(), k.toppedUp()) // This attempt fails to write.
	ends[0](1)
	due := k.due(t.Context(), k.toppedUp())
	ends[1](2)
	k.due(t.Context(), k.toppedUp()) // This attempt is overtaken.
	ends[2](4)
	k.record(t.Context(), due)
	k.late.report(t.Context())
	f.expectLimit("acme", "credit", 0, 6+1+2+4)

	ends[3](8)
	k.late.report(t.Context())
	k.closeAbandoned(k.toppedUp(), time.Now().Add(2*customer.AbandonAfter))
	k.late.report(t.Context())
	f.expectLimit("acme", "credit", 0, 6+1+2+4+8)
	if credit := f.directory.Customer("acme").Credits[0]; credit.AwaitsLateCosts() {
		t.Errorf("a tally is left open: %+v", credit.Late)
	}
	k.late.watches.reports(f.directory, mono.Now().Add(2*keepWatchFor))
	if left := k.late.watches.of("acme"); left != nil {
		t.Errorf("an old watch takes memory: %v", left)
	}
}

func TestCrashDuringTheWriteOfADowngradeLeavesTopUpsAlone(t *testing.T) {
	f := withSettledCredit(t)
	k := f.recorder
	f.startRequest()
	f.beginDowngrade()
	k.record(t.Context(), k.due(t.Context(), k.toppedUp())) // The gateway never reports.
	k.closeAbandoned(k.toppedUp(), time.Now().Add(2*customer.AbandonAfter))
	k.late.commitQueued(t.Context())
	f.expectLimit("acme", "credit", 0, 6+9)
}

func TestCountIsReadAgainIfAWatchedRequestHasEnded(t *testing.T) {
	before := watchTallies{"busy": {{ID: "a", Settled: 1}, {ID: "silent", Open: 9}}, "calm": {{ID: "b", Open: 9}}}
	changed := before.advance(watchTallies{"busy": {{ID: "a", Settled: 3}}, "calm": {{ID: "b", Open: 18}}})
	if busy := before["busy"]; !changed["busy"] || changed["calm"] || busy[0].Settled != 3 || busy[1].Open != 9 {
		t.Errorf("%v have changed, and the tallies are %+v", changed, before)
	}
}

func TestTopUpLeavesAPendingDowngradeToItsOwnCheckpoint(t *testing.T) {
	f := withSettledCredit(t)
	f.startRequest()
	f.beginDowngrade()
	f.send(topUpAcme, `{"policy":"credit","units":1}`, 200)
	f.expectLimit("acme", "credit", 0, 100+6+1)
}

func TestRefusalIsNotFinalWhileALateCostIsAwaited(t *testing.T) {
	f := withSettledCredit(t)
	k := f.recorder
	expect := func(when string, status int, retry time.Duration) {
		t.Helper()
		policies := f.allowances.gateway.Snapshot().Policies
		charged := new(policy.Bill).Charge(policies.ForRoute("api"), f.requestOfAcme(), nil)
		if charged.Status != status || charged.Retry != retry {
			t.Errorf("%s, the verdict is %+v", when, charged)
		}
		if explained := policies.Explain(f.requestOfAcme()).Verdict; explained.Status != status || explained.Retry != retry {
			t.Errorf("%s, the explained verdict is %+v", when, explained)
		}
	}
	end := f.startRequest()
	f.beginDowngrade()
	k.record(t.Context(), k.due(t.Context(), k.toppedUp()))
	stale := f.directory.Customer("acme").Credits
	end(20)
	k.late.report(t.Context())
	expect("with less credit than the estimate", 402, limiter.Never)

	f.directory.SetCredits("acme", stale) // Another gateway has the count, but not yet the report.
	expect("before the report arrives", 0, limiter.Soon)
}

func TestRequestThatStartsDuringTheWriteOfADowngradeIsCovered(t *testing.T) {
	for charging, cost := range map[string]int64{"cost: 9, settle: response.status - 200": 20, "cost: 9": 9} {
		f := withCredit(t, charging)
		k := f.recorder
		f.beginDowngrade()
		due := k.due(t.Context(), k.toppedUp())
		f.startRequest()(20)
		k.record(t.Context(), due)
		f.expectNoPaymentRequest(charging)
		k.late.report(t.Context())
		f.expectLimit("acme", "credit", 0, 6+cost)
		if credit := f.directory.Customer("acme").Credits[0]; credit.AwaitsLateCosts() {
			t.Errorf("with %s, a tally is left open: %+v", charging, credit.Late)
		}
	}
}

func TestRequestThatEndsDuringTheWriteOfTheFirstTopUpIsCovered(t *testing.T) {
	f := withTrial(t, "cost: 9, settle: response.status - 200")
	end := f.startRequest()
	f.beginDowngrade()
	payment := api.TopUpCreation{CustomerPath: api.CustomerPath{Name: "acme"}, Body: api.NewTopUp{Policy: "credit", Units: 6}}
	_, err := f.store.Change(t.Context(), f.recorder.commit("top up"), func(state *control.State) (values, error) {
		first, _, err := f.newTopUp(t.Context(), state, payment, false, false)
		end(4)
		return values{stored.TopUpKey("acme", "a"): first.Encode()}, err
	})
	must(t, err)
	f.registry.Follow()
	f.recorder.late.report(t.Context())
	f.expectLimit("acme", "credit", 0, 6+4)
}

// expectNoPaymentRequest checks that acme's next request would not get a 402.
func (f *fixture) expectNoPaymentRequest(when string) {
	f.t.Helper()
	if v := f.allowances.gateway.Snapshot().Policies.Explain(f.requestOfAcme()).Verdict; v.Status == 402 {
		f.t.Errorf("%s: a customer with credit is asked to pay", when)
	}
}

func TestLateRequestWithoutAnEstimateCausesNoPaymentRequest(t *testing.T) {
	f := withCredit(t, "cost: 0, settle: response.status - 200")
	k := f.recorder
	end := f.startRequest()
	f.send(changeAcme, `{"limits":{"credit":{"limit":0}}}`, 200)
	end(20)
	f.expectNoPaymentRequest("before the report")
	k.late.report(t.Context())
	f.expectLimit("acme", "credit", 0, 6+20)

	f.startRequest()(6)
	if v := f.allowances.gateway.Snapshot().Policies.Explain(f.requestOfAcme()).Verdict; v.Status != 402 {
		t.Errorf("without credit, the verdict is %+v", v)
	}
}

func TestDetailsShowADebt(t *testing.T) {
	f := withTrial(t, "cost: 0, settle: response.status - 200")
	f.registry.SetLimits(func(c *customer.Customer) []policy.CustomerLimit {
		return f.allowances.gateway.Snapshot().Policies.CustomerLimits(nil, c)
	})
	expect := func(want int64) {
		t.Helper()
		type details struct{ Left []struct{ Overdrawn int64 } }
		if got := call[details](f, "GET "+customersPath+"/acme", "", 200).Left[0].Overdrawn; got != want {
			t.Errorf("the credit is overdrawn by %d, want %d", got, want)
		}
	}
	f.startRequest()(103)
	expect(0) // The first top-up forgives the overdrawn trial, so that is no debt.
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	expect(0)
	f.startRequest()(10)
	expect(4)
	f.send(topUpAcme, `{"policy":"credit","units":3}`, 200)
	expect(1)
}

func TestRefundsAroundTheWriteOfADowngradeAddNoCredit(t *testing.T) {
	f := withCredit(t, "cost: 9")
	k := f.recorder
	var bills [4]policy.Bill
	for i := range bills {
		bills[i].Charge(f.allowances.gateway.Snapshot().Policies.ForRoute("api"), f.requestOfAcme(), nil)
	}
	f.beginDowngrade()
	bills[0].Refund(mono.Now())
	due := k.due(t.Context(), k.toppedUp())
	bills[1].Refund(mono.Now())
	k.record(t.Context(), due)
	bills[2].Refund(mono.Now())
	bills[2].Refund(mono.Now())
	bills[3].Settle(mono.Now())
	k.late.report(t.Context())
	f.expectLimit("acme", "credit", 0, 6+9)
}

func TestBlockedCallOfEnvoyKeepsItsOverdraft(t *testing.T) {
	f := withCredit(t, "cost: 1")
	hit := &policy.Hit{Request: *f.requestOfAcme(), Ask: policy.Ask{Policy: "credit", Hits: 1, Overdraw: true}}
	var call policy.Bill
	call.ChargeHits(f.allowances.gateway.Snapshot().Policies, []*policy.Hit{hit}, true, mono.Now())
	call.Refund(mono.Now())
	if b := f.allowances.quotas()["credit"].Balances(mono.Now(), f.directory.Customer("acme"))[0]; b.Spent != 1 {
		t.Errorf("the balance is %+v, want one unit spent", b)
	}
}
