package customers

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"weir/control"
	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/internal/api"
	"weir/internal/customer"
	"weir/internal/customer/stored"
	"weir/internal/mono"
	"weir/limiter"
)

// withSettledCredit returns a gateway where acme has a limit of 100 and a top-up of 6 units.
func withSettledCredit(t *testing.T) *fixture {
	const credit = "  - {name: credit, dimensions: [customer], algorithm: quota, limit: 100, window: never, cost: 9, " +
		"status: 402, settle: response.status - 200}\n"
	f := startWith(t, strings.Replace(file(""), "policies:\n", "policies:\n"+credit, 1))
	f.create("acme", "free")
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	return f
}

// beginDowngrade lowers acme's limit to 0, but records no checkpoint.
func (f *fixture) beginDowngrade() {
	_, err := f.store.Change(f.t.Context(), f.ownCommit("change customer"), func(state *control.State) (values, error) {
		var change api.CustomerChange
		must(f.t, json.Unmarshal([]byte(`{"limits":{"credit":{"limit":0}}}`), &change))
		changed, err := f.changed(stored.CustomerIn(state, "acme"), change, time.Now())
		return values{stored.CustomerPrefix + "acme": changed.Encode()}, err
	})
	must(f.t, err)
	f.follow()
}

func (f *fixture) requestOfAcme() *request.Request {
	r := request.Blank(f.allowances.gateway.Snapshot().Rules, "GET", mono.Now())
	r.Route = "api"
	r.Caller = request.Caller{Name: "acme", Customer: f.directory.Customer("acme")}
	return r
}

// startRequest charges an estimate of 9 units. The function that it returns ends the request.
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
	k := f.Checkpoints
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
	k := f.Checkpoints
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
	k := f.Checkpoints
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
