package policy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"weir/internal/customer"
)

const raisesYAML = oneRoute + `
policies:
  - name: p
    dimensions: [customer]
    limit: 4
    %s
    overrides:
      - {when: 'path == "/more"', limit: 8}
      - {when: 'path == "/less"', limit: 2}
plans:
  - {name: plain}
  - {name: more, limits: {p: {limit: 6}}}
  - {name: less, limits: {p: {limit: 3}}}
  - {name: vip, limits: {p: {limit: unlimited}}}
  %s
`

func TestRaiseKeepsBurst(t *testing.T) {
	own := func(limit, burst int64) customer.Limit {
		return customer.Limit{Policy: "p", Limit: limit, Burst: burst}
	}
	const plans = "- {name: wide, limits: {p: {limit: 5, burst: 25}}}\n  - {name: high, limits: {p: {limit: 10, burst: 28}}}"
	for _, c := range []struct {
		name, path string
		customer   *customer.Customer
		want       int64
	}{
		{"a plan raises", "/", acmeOn("more"), 20},
		{"a plan lowers", "/", acmeOn("less"), 3},
		{"a custom limit raises", "/", acmeOn("plain", own(8, 0)), 20},
		{"a custom limit is the same", "/", acmeOn("plain", own(4, 0)), 20},
		{"a custom limit exceeds the burst", "/", acmeOn("plain", own(22, 0)), 22},
		{"a custom limit lowers", "/", acmeOn("plain", own(2, 0)), 2},
		{"a custom limit names a burst", "/", acmeOn("plain", own(8, 9)), 9},
		{"a custom limit raises a plan's", "/", acmeOn("wide", own(8, 0)), 25},
		{"a custom limit raises a plan's raise", "/", acmeOn("more", own(8, 0)), 20},
		{"a custom limit lowers a plan's", "/", acmeOn("high", own(8, 0)), 8},
		{"a custom limit lowers unlimited", "/", acmeOn("vip", own(8, 0)), 8},
		{"an override raises", "/more", acmeOn(""), 20},
		{"an override lowers", "/less", acmeOn(""), 2},
		{"an override raises a plan's", "/more", acmeOn("wide"), 25},
		{"an override raises a custom limit", "/more", acmeOn("plain", own(5, 27)), 27},
		{"an override lowers a plan's", "/more", acmeOn("high"), 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := newRegistry(t, fmt.Sprintf(raisesYAML, "burst: 20", plans))
			s := g.current.Load()
			expect(t, c.name+": explained burst", s.Explain(requestOf(g, c.customer, c.path)).Policies[0].Burst, c.want)
			if c.path == "/" {
				expect(t, c.name+": the customer's burst", s.CustomerLimits(nil, c.customer)[0].Burst, c.want)
			}
			var passed int64
			for range 30 {
				if _, v := chargeAs(g, c.customer, c.path); !v.Refuses() {
					passed++
				}
			}
			expect(t, c.name+": passed", passed, c.want)
		})
	}
}

func TestRaiseOfWindowHasNoBurst(t *testing.T) {
	g := newRegistry(t, fmt.Sprintf(raisesYAML, "algorithm: fixed_window", ""))
	for path, want := range map[string]int64{"/": 6, "/more": 8, "/less": 2} {
		expect(t, path, g.current.Load().Explain(requestOf(g, acmeOn("more"), path)).Policies[0].Burst, want)
	}
}

func TestRaiseOfShareKeepsBurst(t *testing.T) {
	g := newRegistry(t, oneRoute+`
policies:
  - {name: all, limit: 100, burst: 1000, overrides: [{when: 'method == "PUT"', limit: 200, burst: 3000}]}
  - name: part
    parent: all
    limit: 10%
    overrides:
      - {when: 'path == "/15"', limit: 15}
      - {when: 'path == "/30"', limit: 30}
      - {when: 'path == "/written"', limit: 30, burst: 30}
      - {when: 'path == "/share"', limit: 5%}
`)
	for request, want := range map[string]int64{"GET /15": 100, "PUT /30": 300, "GET /written": 30, "GET /share": 50} {
		method, path, _ := strings.Cut(request, " ")
		expect(t, request, newCall(method, path).plan(g)[0].v.Burst, want)
	}
}

func TestViewOmitsBurstThatDoesNotApply(t *testing.T) {
	view, err := json.Marshal(parse(t, fmt.Sprintf(raisesYAML, "burst: 20", "")).Policies[0].View())
	mustDo(t, err)
	for _, want := range []string{`"limit":8}`, `"limit":2,"burst":2}`} {
		expect(t, fmt.Sprintf("%s has %s", view, want), strings.Contains(string(view), want), true)
	}
}
