package auth

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
	"weir/internal/customer"
	"weir/limiter"
)

func TestSuspects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [key, basic]", "auth: {failures: 2, failure_window: 24h}")
		f.guard.passwordGuesses = newLimiter(limiter.Rate{N: 1, Per: time.Hour, Burst: 1}, 0)
		for range 10 {
			f.prove("192.0.2.1", "X-Api-Key: wrong")
			f.prove("192.0.2.3", "X-Api-Key: used")
			f.prove("192.0.2.4", "")
			f.route.ProveAt(f.request("192.0.2.5", "GET /", "X-Api-Key: wrong"), Entrance{Explains: true})
		}
		for range 5 {
			f.prove("2001:db8::1", login("ann", "wrong"))
		}
		after := func(seconds int) (listed []string) {
			for range seconds {
				time.Sleep(time.Second)
				f.registry.Tick(mono.Now())
			}
			for _, s := range f.registry.Suspects() {
				listed = append(listed, fmt.Sprint(s.Name, " ", s.LimitName, " ", s.Rate))
			}
			return listed
		}
		want := []string{"192.0.2.1 auth.failures {2 8}", "2001:db8:: auth.guesses {0 3}", "2001:db8:: auth.failures {1 0}"}
		if got := after(1); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := after(62); got != nil {
			t.Errorf("a minute later: %q", got)
		}
	})
}

func TestSenderOfARevokedKeyIsASuspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [key]", "auth: {failures: 2, failure_window: 24h}")
		f.customers.PutKey(customer.KeySpec{Customer: "acme", Hash: customer.HashOf("leaked"), Revoked: true})
		for range 5 {
			f.expect(f.get("X-Api-Key: leaked"), "401 the API key has been revoked")
		}
		time.Sleep(time.Second)
		f.registry.Tick(mono.Now())
		if all := f.registry.Suspects(); len(all) != 1 || all[0].Rate.Refused == 0 {
			t.Errorf("got %+v, want one address over its limit", all)
		}
	})
}
