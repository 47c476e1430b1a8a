package policy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

func TestRetriesAreCharged(t *testing.T) {
	g := newRegistry(t, oneRoute+`policies:
  - {name: client, limit: 100, window: 100h}
  - {name: partner, limit: 7, window: 100h, cost: 2, charge_retries: true}
  - {name: trial, limit: 3, window: 100h, mode: shadow, charge_retries: true}
  - {name: wide, limit: 100, window: 100h, charge_retries: true}
`)
	b, _ := plain.charge(g)
	retries := Retries{Of: b}
	expect(t, "charged", retries.Charged(), true)
	f := func(sent, wantOK bool, partner, trial, wide int64) {
		t.Helper()
		end, ok := retries.Charge(mono.Never, plain)
		if ok {
			end(sent)
		}
		expect(t, "admitted", ok, wantOK)
		expect(t, "client", left(t, g, "client", plain), 99)
		expect(t, "partner", left(t, g, "partner", plain), partner)
		expect(t, "trial", left(t, g, "trial", plain), trial)
		expect(t, "wide", left(t, g, "wide", plain), wide)
	}
	f(false, true, 5, 2, 99)
	f(true, true, 3, 1, 98)
	f(true, true, 1, 0, 97)
	f(true, false, 1, 0, 97)
	expect(t, "the header shows the retries", strings.Contains(added(b.AddFields), `RateLimit: "partner";r=1;`), true)

	b, _ = plain.charge(newRegistry(t, oneRoute+"policies: [{name: client, limit: 1}]"))
	expect(t, "charged without the key", Retries{Of: b}.Charged(), false)
}

func TestShadowRefusesNoRetry(t *testing.T) {
	b, _ := plain.charge(newRegistry(t, oneRoute+"policies: [{name: p, limit: 1, window: 100h, mode: shadow, charge_retries: true}]"))
	_, ok := Retries{Of: b}.Charge(mono.Never, plain)
	expect(t, "admitted", ok, true)
}

func TestRetryWaitsForItsTurn(t *testing.T) {
	for _, algorithm := range []string{"token_bucket", "sliding_window"} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(max(0, -mono.Now().Sub(0))) // The bubble's clock may begin before the process did.
			g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 1, window: 1s, action: queue, max_wait: 5s, charge_retries: true, algorithm: "+algorithm+"}]")
			b, _ := plain.charge(g)
			start := mono.Now()
			_, ok := Retries{Of: b}.Charge(start.Add(500*time.Millisecond), plain)
			expect(t, "admitted before the deadline", ok, false)
			expect(t, "wait for a turn that is too late", mono.Now().Sub(start), 0)
			_, ok = Retries{Of: b}.Charge(mono.Never, plain)
			expect(t, "admitted without a deadline", ok, true)
			expect(t, "wait", mono.Now().Sub(start).Round(100*time.Millisecond), time.Second)
		})
	}
}

func TestChargeAfterRefund(t *testing.T) {
	g := newRegistry(t, oneRoute+"policies: [{name: p, limit: 5, window: 100h}]")
	b, _ := plain.charge(g)
	policies := b.policies
	b.Refund(mono.Now())
	expect(t, "refused", b.Charge(g.current.Load().ForRoute("all"), plain.request(g), plain).Refuses(), false)
	b.Settle(mono.Now())
	expect(t, "left", left(t, g, "p", plain), 4)
	expect(t, "the usage row", b.policies, policies)
	expect(t, "units", b.Units(), 1)
}
