package tunnel

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/request/jwt"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

func rulesWith(t *testing.T, dimensions string) *request.Rules {
	t.Helper()
	c, err := config.Parse("test", []byte(`
listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: api, respond: {}, auth: {require: [key]}}]
dimensions: `+dimensions), os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.Hasher{}, new(telemetry.Counter))
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func TestReleaseReturnsWhatTheReviewFound(t *testing.T) {
	rules := rulesWith(t, "[]")
	for _, want := range []Ending{NotEnded, Revoked} {
		var (
			registry Registry
			permit   Permit
		)
		permit.HoldAt(&registry, "", request.Blank(rules, "GET", 0), nil)
		registry.Review(rules, func(*request.Request, string) Ending { return want })
		if lost := permit.Release(); lost != want || permit.Lost() != NotEnded || len(registry.heldPermits()) != 0 {
			t.Errorf("judged as %q: ended as %q, with %d permits left", want, lost, len(registry.heldPermits()))
		}
	}
}

// TestReviewFindsBlocks blocks one of two open streams. The dimension user is defined only after they began.
func TestReviewFindsBlocks(t *testing.T) {
	began, later := rulesWith(t, "[]"), rulesWith(t, `[{name: user, from: "header:x-user"}]`)
	f := func(block blocklist.Block, want Ending) {
		t.Helper()
		var (
			registry   Registry
			blocks     blocklist.List
			eve, other Permit
		)
		hold := func(p *Permit, address, name, field string) {
			from := &tls.Conn{Remote: netip.AddrPortFrom(netip.MustParseAddr(address), 1)}
			r, _ := request.Parse(began, from, "GET / HTTP/1.1\r\nHost: a\r\n"+field+"\r\n\r\n")
			r.Route = "api"
			r.SetCaller(request.Caller{Name: name})
			p.HoldAt(&registry, "", r, nil)
		}
		hold(&eve, "203.0.113.9", "eve-inc", "X-User: eve")
		hold(&other, "198.51.100.1", "", "Accept: */*")
		blocks.Set([]*blocklist.Block{&block})
		registry.Review(later, func(r *request.Request, _ string) Ending {
			if blocks.OfAddress(r) != nil || blocks.OfValues(r) != nil {
				return Blocked
			}
			return NotEnded
		})
		if eve.Lost() != want || other.Lost() != NotEnded {
			t.Errorf("%+v: the streams end as %q and %q", block, eve.Lost(), other.Lost())
		}
	}
	f(blocklist.Block{Dimension: "ip", Value: "203.0.113.0/24"}, Blocked)
	f(blocklist.Block{Dimension: "customer", Value: "eve-inc"}, Blocked)
	f(blocklist.Block{Dimension: "user", Value: "eve"}, Blocked)
	f(blocklist.Block{Dimension: "user", Value: "ann"}, NotEnded)
	f(blocklist.Block{Dimension: "user", Value: "eve", Until: time.Unix(1, 0)}, NotEnded)
}

func TestReviewKeepsWhatTheJudgeFound(t *testing.T) {
	rules := rulesWith(t, "[]")
	var (
		registry Registry
		permit   Permit
	)
	r := request.Blank(rules, "GET", 0)
	r.Caller.Plan = "gold"
	r.Credentials.Password = "hash"
	r.Credentials.Spare = new(jwt.Token)
	permit.HoldAt(&registry, "web", r, nil)
	var got []string
	for range 2 {
		registry.Review(rules, func(again *request.Request, listener string) Ending {
			got = append(got, fmt.Sprint(listener, " ", again.Caller.Plan, " ", again.Credentials.Password))
			if again.Credentials.Spare != r.Credentials.Spare {
				t.Error("the judge does not see the spare token")
			}
			again.Caller.Plan = "free"
			return NotEnded
		})
	}
	want := []string{"web gold hash", "web free hash"}
	if !slices.Equal(got, want) || r.Caller.Plan != "gold" {
		t.Errorf("the judge saw %q, want %q; the request has the plan %s", got, want, r.Caller.Plan)
	}
}
