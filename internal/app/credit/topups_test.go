package credit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"weir/internal/admin/api"
	"weir/internal/base/mono"
	"weir/internal/control"
	"weir/internal/control/stored"
	"weir/internal/customer"
	"weir/internal/telemetry/event"
)

const topUpAcme = "POST " + customersPath + "/acme/top-ups"

// withQuotas is withAcme with quotas, of which the plan pro raises two.
func withQuotas(t *testing.T) *fixture {
	t.Helper()
	f := startWith(t, strings.NewReplacer("policies:\n", `policies:
  - {name: credit, dimensions: [customer], algorithm: quota, limit: 10, window: never}
  - {name: half, parent: credit, limit: 50%}
  - {name: yearly, dimensions: [customer], algorithm: quota, limit: 10, window: year, timezone: Asia/Tokyo}
  - {name: special, parent: yearly, overrides: [{when: 'customer == "acme"', limit: 5}]}
`, "{name: pro}", "{name: pro, limits: {credit: {limit: 100}, yearly: {limit: 100}}}").Replace(file("")))
	f.create("acme", "free")
	f.events = nil
	return f
}

func (f *fixture) expectLimit(name, quota string, after time.Duration, want int64) {
	f.t.Helper()
	if got := f.allowances.quotas()[quota].Balances(mono.Now().Add(after), f.directory.Customer(name))[0].Limit; got != want {
		f.t.Errorf("after %v, %s has %s=%d, want %d", after, name, quota, got, want)
	}
}

func TestTopUpAddsOnceAndOutlastsChanges(t *testing.T) {
	f := withQuotas(t)
	const payment = `{"policy":"credit","units":6,"id":"a"}`
	f.send(topUpAcme, payment, 200)
	f.send(topUpAcme, payment, 200)
	f.expectEvents(event.TopUpCreated)
	f.expectLimit("acme", "credit", 0, 16)
	f.expectLimit("acme", "half", 0, 8)
	f.send(changeAcme, `{"plan":"pro"}`, 200)
	f.expectLimit("acme", "credit", 0, 106)
	f.send(changeAcme, `{"limits":{"credit":{"limit":0}}}`, 200)
	f.expectLimit("acme", "credit", 0, 6)

	f.send("DELETE "+customersPath+"/acme", "", 200)
	f.refuses(topUpAcme, `{"policy":"credit","units":1}`, 404, "no customer")
	if got := f.send("POST "+customersPath, `{"name":"acme"}`, 201); strings.Contains(got, "top-ups") {
		t.Errorf("a customer that returns gets a warning about its top-ups: %s", got)
	}
	f.send(topUpAcme, payment, 200)
	f.expectLimit("acme", "credit", 0, 16)

	f.send("POST "+customersPath+"/listed/top-ups", payment, 200)
	f.expectLimit("listed", "credit", 0, 16)
}

func TestTopUpRefusals(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6,"id":"a"}`, 200)
	f.refuses(topUpAcme, `{"policy":"credit","units":7,"id":"a"}`, 409, "credit=+6")
	f.refuses(topUpAcme, `{"policy":"yearly","units":6,"id":"a"}`, 409, "credit=+6")
	f.refuses(topUpAcme, `{"policy":"credit","units":6,"id":null}`, 400, "malformed")
	f.refuses(topUpAcme, `{"policy":"credit","units":6,"id":".."}`, 422, "128")
	f.refuses(topUpAcme, `{"policy":"credit"}`, 422, "from 1")
	f.refuses(topUpAcme, `{"policy":"credit","units":70368744177664}`, 422, "exceed")
	f.refuses(topUpAcme, `{"policy":"rate","units":1}`, 422, "not an active quota")
	f.refuses(topUpAcme, `{"policy":"credits","units":1}`, 422, "no policy")
	f.refuses(topUpAcme, `{"policy":"special","units":1}`, 409, "override")
	f.refuses(topUpAcme+"/b/cancel", "", 404, "no top-up")
}

func TestGatewaysWithDifferentLimitsDontRecordInTurns(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6,"id":"a"}`, 200)
	f.send(changeAcme, `{"plan":"pro"}`, 200)
	key := stored.TopUpKey("acme", "a")
	_, err := f.store.Change(t.Context(), f.recorder.commit(stored.CheckpointAction), func(state *control.State) (values, error) {
		other, _ := stored.TopUpIn(state, key)
		other.Checkpoint = other.Credit().Next(0, 500)
		return values{key: other.Encode()}, nil
	})
	must(t, err)
	f.registry.Follow()
	k := f.recorder
	k.record(t.Context(), k.due(t.Context(), k.toppedUp()))
	f.expectLimit("acme", "credit", 0, 506)
	k.written.Clear()
	k.record(t.Context(), k.due(t.Context(), k.toppedUp()))
	f.expectLimit("acme", "credit", 0, 106)
}

func TestTopUpEndsWithThePeriodOfItsQuota(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":1}`, 200)
	made := call[api.TopUp](f, topUpAcme, `{"policy":"yearly","units":6}`, 200)
	if got := made.Until.UTC().Format("01-02 15:04"); got != "12-31 15:00" {
		t.Errorf("it ends at %s UTC, want New Year in Tokyo", got)
	}
	f.expectLimit("acme", "yearly", time.Until(made.Until)-time.Minute, 16)
	f.expectLimit("acme", "yearly", time.Until(made.Until)+time.Minute, 10)
	for days, want := range map[int]int{89: 0, 91: 1} {
		if got := stored.Outdated(f.state(), f.directory, made.Until.AddDate(0, 0, days)); len(got) != want {
			t.Errorf("%d days later, %v is pruned, want %d entries", days, got, want)
		}
	}
}

func TestRestoreKeepsTheLatestVersionOfATopUp(t *testing.T) {
	f := withQuotas(t)
	states := []*control.State{f.state()}
	f.send(topUpAcme, `{"policy":"credit","units":6,"id":"a"}`, 200)
	states = append(states, f.state())
	f.send(topUpAcme+"/a/cancel", "", 200)
	states = append(states, f.state())
	for i, known := range states {
		for j, restored := range states {
			if kept := stored.Keep(known, restored, time.Now()); (len(kept) == 1) != (i > j) {
				t.Errorf("restoring state %d over state %d keeps %v", j, i, kept)
			}
		}
	}
}

func TestTemporaryLimitEndsInThePreviousOne(t *testing.T) {
	f := withQuotas(t)
	for _, step := range []struct {
		limit int
		until string
		want  []int64 // These hold now, and after each further two hours.
	}{
		{20, "", []int64{20, 20}},
		{50, "3h", []int64{50, 50, 20}},
		{90, "1h", []int64{90, 50, 20}},
		{70, "5h", []int64{70, 70, 70, 20}},
		{70, "1h", []int64{70, 20}},
		{30, "", []int64{30, 30}},
	} {
		f.send(changeAcme, fmt.Sprintf(`{"limits":{"yearly":{"limit":%d,"until":%q}}}`, step.limit, step.until), 200)
		for i, want := range step.want {
			f.expectLimit("acme", "yearly", time.Duration(2*i)*time.Hour, want)
		}
	}
	expectWarning(t, call[api.Customer](f, changeAcme, `{"plan":"pro"}`, 200).Warnings, "yearly=30 is lower")
	if got := call[api.Customer](f, changeAcme, `{"plan":"free"}`, 200).Warnings; strings.Contains(fmt.Sprint(got), "lower") {
		t.Errorf("a higher own limit gets the warnings %q", got)
	}
}

func TestRaiseKeepsTheCountOfTheFirstAttempt(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	w := wallet{"acme", "credit"}
	for base, want := range map[int64]int64{100: 3, 5: 50} {
		due := checkpoints{w: {Number: 2, Base: base, Spent: 50}}
		f.recorder.keepRaises(due, checkpoints{w: {Number: 2, Base: base, Spent: 3}})
		if due[w].Spent != want {
			t.Errorf("the change from 10 to %d is recorded at %d, want %d", base, due[w].Spent, want)
		}
	}
}

func TestUnknownCountDelaysOnlyItsOwnCheckpoint(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6}`, 200)
	backup := f.state()
	due := checkpoints{{"acme", "credit"}: {Number: 2, Base: 10, Spent: 40, Covered: 40}, {"listed", "credit"}: {}}
	warnings := f.recorder.record(t.Context(), due)
	expectWarning(t, warnings, "the limits for listed changed")
	if strings.Contains(warnings[0], "try again") {
		t.Errorf("the warning asks to repeat a change that completes automatically: %s", warnings[0])
	}
	f.expectLimit("acme", "credit", 0, 46)
	if kept := stored.LostTopUps(f.state(), backup); len(kept) != 1 {
		t.Errorf("a restore keeps %v, want the later checkpoint", kept)
	}
}

func TestRaiseBesideASilentGatewayIsReported(t *testing.T) {
	f := withPrepaid(t)
	running := newLateTallies()
	running.update([]customer.LateCost{lateCost(9)}, time.Now())
	must(t, f.recorder.cover(t.Context(), running.undelivered()))
	f.send(changeAcme, `{"limits":{"credit":{"limit":500}}}`, 200)
	if early := doubtWarnings(f.recorder.toppedUp(), time.Time{}); early != nil {
		t.Fatalf("a raise beside a running request gets the warning %q", early)
	}

	f.allowances.quotas()["credit"].Config().Settle = "1"
	f.allowances.quotas()["credit"].Config().Scope = "cluster"
	f.recorder.lost.seenAt.Store(time.Now().Add(time.Hour).UnixMilli())
	f.send(changeAcme, `{"limits":{"credit":{"limit":600}}}`, 200)
	expectWarning(t, doubtWarnings(f.recorder.toppedUp(), time.Time{}), "balances of acme may be wrong")
}

func TestLowerLimitWaitsForAGatewayThatLacksTheRename(t *testing.T) {
	f := withQuotas(t)
	for names, want := range map[[2]string]int{{"wallet", "credit"}: 1, {"credit", "wallet"}: 0, {"wallet", "purse"}: 0} {
		query := reservedQuery{Policy: names[0], FormerNames: names[1:], Customers: []string{"acme"}}
		if reply, _ := f.recorder.describeReserved(t.Context(), query); len(reply.Settling) != want {
			t.Errorf("%+v gets %+v", query, reply)
		}
	}
}

// editTopUp changes a stored top-up of acme, as if it had been bought under another configuration.
func (f *fixture) editTopUp(id string, edit func(*stored.TopUp)) {
	key := stored.TopUpKey("acme", id)
	_, err := f.store.Change(f.t.Context(), f.recorder.commit("top up"), func(state *control.State) (values, error) {
		t, _ := stored.TopUpIn(state, key)
		edit(&t)
		return values{key: t.Encode()}, nil
	})
	must(f.t, err)
	f.registry.Follow()
}

func TestTopUpFromAnotherTimeZoneEndsWithThePeriod(t *testing.T) {
	for _, shift := range []time.Duration{-4 * time.Hour, 9 * time.Hour} {
		f := withQuotas(t)
		end := call[api.TopUp](f, topUpAcme, `{"policy":"yearly","units":6,"id":"a"}`, 200).Until
		f.editTopUp("a", func(t *stored.TopUp) { t.Until = t.Until.Add(shift) })
		f.expectLimit("acme", "yearly", time.Until(end)-time.Minute, 16)
		f.expectLimit("acme", "yearly", time.Until(end)+time.Minute, 10)
		if shown := f.topUpViews(f.state(), "acme", end.Add(-time.Minute))[0]; !shown.Until.Equal(end) || shown.State != "active" {
			t.Errorf("after a shift by %v, the top-up is shown as %+v", shift, shown)
		}
		if got := f.health.strayTopUps(f.allowances.conf().Policies); len(got) > 0 {
			t.Errorf("a shift by %v gets %q", shift, got)
		}
	}
}

func TestTopUpKeepsTheNameOfEarlierOnes(t *testing.T) {
	const wallet = "  - {name: wallet, former_names: [credit], dimensions: [customer], algorithm: quota, limit: 10, window: never}\n"
	f := startWith(t, strings.Replace(file(""), "policies:\n", "policies:\n"+wallet, 1))
	f.create("acme", "free")
	f.send(topUpAcme, `{"policy":"wallet","units":6,"id":"a"}`, 200)
	f.editTopUp("a", func(t *stored.TopUp) { t.Policy = "credit" })
	shown := call[api.TopUp](f, topUpAcme, `{"policy":"wallet","units":3,"id":"b"}`, 200)
	if kept, _ := stored.TopUpIn(f.state(), stored.TopUpKey("acme", "b")); kept.Policy != "credit" || shown.Policy != "wallet" {
		t.Errorf("the top-up is stored under %s and shown under %s", kept.Policy, shown.Policy)
	}
	f.expectLimit("acme", "wallet", 0, 19)
}

func TestCommonNameIsKnownToEveryGateway(t *testing.T) {
	for want, known := range map[string][][]string{
		"third":  {{"third", "second", "first"}, nil},
		"second": {{"third", "second", "first"}, {"second", "first"}},
		"first":  {{"second", "first"}, {"first"}},
		"":       {{"second"}, {"first"}},
	} {
		if got := commonName([]string{"third", "second", "first"}, known); got != want {
			t.Errorf("gateways that know %q share %q, want %q", known, got, want)
		}
	}
}

func TestAdviceIsSafeAtAGatewayThatLacksARename(t *testing.T) {
	f := withQuotas(t)
	f.send(topUpAcme, `{"policy":"credit","units":6,"id":"a"}`, 200)
	f.refuses(topUpAcme, `{"policy":"wallet","units":6,"id":"a"}`, 409, "if this is the same payment, it is already recorded")
	warnings := f.health.strayTopUps(nil)
	expectWarning(t, warnings, "reload every gateway")
	expectWarning(t, warnings, "they are still stored, and other top-ups are not affected")
	if strings.Contains(warnings[0], "cancel") {
		t.Errorf("the warning suggests taking away paid units: %s", warnings[0])
	}
}
