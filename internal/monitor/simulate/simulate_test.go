package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/config"
	"weir/internal/monitor/simulate/accesslog"
	"weir/limiter"
)

const (
	sites     = "testdata/sites.log.gz"
	erddap    = "testdata/erddap/access.log*"
	perClient = "{name: per-client, dimensions: [ip], limit: 60, window: 1m, burst: 30}"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func input(log string, policies ...string) Input {
	in := Input{Logs: []string{log}}
	for i, p := range policies {
		in.Policies = append(in.Policies, config.Source{Name: fmt.Sprint(i, ".yaml"), Text: []byte(p)})
	}
	return in
}

// nginx returns a log with more variables. Rows are separated by "; ", and begin with the seconds since 31 January 2026, 22:59 UTC.
func nginx(variables, rows string, policies ...string) Input {
	var log strings.Builder
	for row := range strings.SplitSeq(rows, "; ") {
		at, rest, _ := strings.Cut(row, " ")
		t := time.Date(2026, 1, 31, 22, 59, 0, 0, time.UTC).Add(must(time.ParseDuration(at + "s")))
		fmt.Fprintf(&log, "%.3f %s\n", float64(t.UnixMilli())/1000, cmp.Or(rest, "10.0.0.1"))
	}
	in := input("-", policies...)
	in.Options = accesslog.Options{Format: "$msec " + cmp.Or(variables, "$remote_addr"), Stdin: strings.NewReader(log.String())}
	return in
}

func run(in Input) *Report { return must(must(Read(in)).Simulate()) }

func TestPlanOfATrustedCustomer(t *testing.T) {
	const file = `trusted_proxies: [10.0.0.1]
dimensions: [{name: customer, from: "header:x-tenant", trusted: true}]
policies: [{name: rate, dimensions: [customer], limit: 1, window: 1h}]
plans: [{name: gold, limits: {rate: {limit: 3}}}]`
	const rows = "0 big gold; 1 big gold; 2 big gold; 3 new -; 4 new -"
	if got := run(nginx("$http_x_tenant $plan", rows, file)).Refused; got != 1 {
		t.Errorf("refused %d requests, want only the second one without a plan", got)
	}
}

func TestDimensionFromAPathParameter(t *testing.T) {
	const file = `dimensions: [{name: org, from: "path:org"}]
routes: [{name: orgs, match: {path: "/orgs/{org}/*"}}, {name: rest}]
policies: [{name: rate, dimensions: [org], limit: 1, window: 1h}]`
	const rows = "0 /orgs/acme/a; 1 /orgs/ACME/b; 2 /orgs/other/a; 3 /acme; 4 /acme"
	if got := run(nginx("$request_uri", rows, file)).Refused; got != 1 {
		t.Errorf("refused %d requests, want only the second one of acme", got)
	}
}

func TestRequestIsReplayedOnTheListenerOfItsRoute(t *testing.T) {
	const file = `listeners: [{name: web, address: "${UNSET}"}, {name: inner, address: ":9000"}]
routes:
  - {name: shop, match: {path: "/shop/*", listeners: [web]}}
  - {name: staff, match: {path: "/staff/*", listeners: [inner]}}
  - {name: rest, match: {path: "/shop/*"}}
`
	for _, c := range []struct {
		name, routes, variables, rows string
		want                          int
	}{
		{"the second listener", "staff", "$request_uri $route", "0 /staff/a staff; 1 /staff/a staff", 1},
		{"a policy for all routes", "", "$request_uri $route", "0 /staff/a staff; 1 /staff/a staff", 1},
		{"a route that the first listener hides", "rest", "$request_uri $route", "0 /shop/a rest; 1 /shop/a rest; 2 /shop/a shop", 1},
		{"the route that hides it", "shop", "$request_uri $route", "0 /shop/a shop; 1 /shop/a shop; 2 /shop/a rest", 1},
		{"a renamed route", "shop", "$request_uri $route", "0 /shop/a store; 1 /shop/a store", 1},
		{"a log without routes", "shop", "$request_uri", "0 /shop/a; 1 /shop/a", 1},
	} {
		policies := "policies: [{name: rate, limit: 1, window: 1h, routes: [" + c.routes + "]}]"
		in := nginx(c.variables, c.rows, file+policies)
		if got := run(in).Refused; got != c.want {
			t.Errorf("%s: refused %d requests, want %d", c.name, got, c.want)
		}
	}
}

// The expected numbers come from an independent simulator with exact arithmetic.
func TestRealLogs(t *testing.T) {
	for log, want := range map[string]string{erddap: "10479 917 317 259 [5 3 1 0]", sites: "49101 3643 17817 1877 [66 39 27 20]"} {
		r := run(input(log, perClient))
		var clients []int
		for _, o := range r.WhatIf {
			clients = append(clients, o.RefusedClients)
		}
		var sum Period
		for _, p := range r.Timeline {
			sum.Requests, sum.Refused = sum.Requests+p.Requests, sum.Refused+p.Refused
		}
		if got := fmt.Sprint(r.Requests, r.AllClients, r.Refused, r.RefusedAnswered, clients); got != want || sum != (Period{Requests: r.Requests, Refused: r.Refused}) {
			t.Errorf("%s: got %s, want %s; the timeline has %v", log, got, want, sum)
		}
	}
	for numbers, want := range map[string][2]int{ // refusals and tolerance
		"limit: 80, window: 1m, burst: 300":                 {8693, 0},
		"limit: 7, burst: 3":                                {20138, 0},
		"limit: 60, window: 1m, algorithm: sliding_window":  {17627, 176},
		"limit: 300, window: 1m, algorithm: sliding_window": {8138, 81},
	} {
		if got := run(input(sites, "{dimensions: [ip], "+numbers+"}")).Refused; got < want[0] || got > want[0]+want[1] {
			t.Errorf("%s: refused %d, want %v", numbers, got, want)
		}
	}
}

func TestSuggest(t *testing.T) {
	for log, want := range map[string]string{erddap: "0 refused, 0 of 21, 0 of 16", sites: "8693 refused, 0 of 14, 3 of 23"} {
		s := must(must(Read(input(log, perClient))).Suggest(0.99))
		got := fmt.Sprint(s.Refused, " refused")
		for _, h := range s.Halves {
			if got += fmt.Sprintf(", %d of %d", h.RefusedClients, h.Clients); 100*h.Refused > 16*h.Requests {
				t.Errorf("%s: %+v", log, h)
			}
		}
		if got != want || s.Bucket != (Bucket{80, 300}) || s.GoodClients != 0 || log == sites && s.Without[0].Bucket != (Bucket{12, 50}) {
			t.Errorf("%s: want %s, got\n%s", log, want, s.Text(0))
		}
		if r := run(input(log, s.Policy)); r.Totals != s.Totals {
			t.Errorf("%s gives %+v, not %+v", s.Policy, r.Totals, s.Totals)
		}
	}
	if _, err := must(Read(nginx("", "0; 1", perClient))).Suggest(1); err == nil {
		t.Error("two requests gave a suggestion")
	}
}

func TestPolicies(t *testing.T) {
	const whole = `
tls: {certificates: [{cert: absent.pem, key: absent.key}]}
redis: {password: "${UNSET}"}
routes: [{name: api, match: {path: /api/*, methods: [POST]}, pool: absent}, {name: web, match: {path: /web}}]
policies: [{name: p, limit: 1, scope: strict, routes: [api]}]`
	// want is refused, delayed, the longest wait in ms, and tagged.
	for name, c := range map[string]struct{ policy, variables, rows, want string }{
		"order":          {"limit: 1", "", "2; 0; 1; 1.5", "1 0 0 0"},
		"fixed window":   {"{limit: 1, window: 1m, algorithm: fixed_window}", "", "59; 60; 119; 120", "1 0 0 0"},
		"quota in UTC":   {"{limit: 1, window: month, algorithm: quota}", "", "59; 60; 3660", "1 0 0 0"},
		"quota's zone":   {"{limit: 1, window: month, algorithm: quota, timezone: Europe/Berlin}", "", "59; 60", "0 0 0 0"},
		"adaptive":       {"{limit: 2, algorithm: adaptive, scope: cluster}", "", "0; 0; 0", "1 0 0 0"},
		"shadow":         {"{limit: 1, mode: shadow}", "", "0; 0", "1 0 0 0"},
		"tag":            {"{limit: 1, action: tag}", "", "0; 0", "0 0 0 1"},
		"bucket queue":   {"{limit: 1, action: queue, max_wait: 2s}", "", "0; 0; 0; 0", "1 2 2000 0"},
		"leaky queue":    {"{limit: 10, algorithm: leaky_bucket, action: queue, max_wait: 1s}", "", "0; 0; 0", "0 2 200 0"},
		"window queue":   {"{limit: 1, algorithm: fixed_window, action: queue, max_wait: 2s}", "", "0.5; 0.5; 0.5; 0.5", "1 2 1500 0"},
		"seats":          {"{limit: 1, algorithm: concurrency}", "$request_time", "2 2.000; 3 2.000; 4 2.000", "1 0 0 0"},
		"seat queue":     {"{limit: 1, algorithm: concurrency, action: queue, max_wait: 5s}", "$request_time", "2 2.000; 2 2.000; 2 2.000; 2 2.000", "1 2 4000 0"},
		"IPv6 by /64":    {"{limit: 1, dimensions: [ip]}", "", "0 2001:db8::1; 0 2001:db8::2; 0 2001:db9::1", "1 0 0 0"},
		"host names":     {"{limit: 1, dimensions: [ip]}", "", "0 a.example; 0 a.example; 0 b.example", "1 0 0 0"},
		"no value":       {"{limit: 1, dimensions: [api_key]}", "$http_x_api_key", "0 a; 0 a; 0 -; 0 -", "1 0 0 0"},
		"when":           {`{limit: 1, when: 'request.path == "/a@"'}`, "$request_uri", "0 /a@; 0 /b/../a%40?x; 0 /b", "1 0 0 0"},
		"header is set":  {`{limit: 1, when: '"x-a" in request.headers'}`, "$http_x_a", "0 a; 0 b; 0 -", "1 0 0 0"},
		"cost":           {`{limit: 5, cost: 'int(request.query.n)'}`, "$request_uri", "0 /?n=4; 0 /?n=2; 0 /?n=1", "1 0 0 0"},
		"override":       {`{limit: 1, dimensions: [user], overrides: [{when: 'user == "a"', limit: 2}]}`, "$remote_user", "0 a; 0 a; 0 b; 0 b", "1 0 0 0"},
		"settle status":  {`{limit: 1, settle: 'response.status == 401 ? 1 : 0'}`, "$status", "0 200; 0 200; 0 401; 0 200", "1 0 0 0"},
		"settle at end":  {`{limit: 9, window: 1h, settle: response.bytes}`, "$request_time $body_bytes_sent", "5 5.000 20; 1 0.000 1; 6 0.000 1", "1 0 0 0"},
		"settle by cost": {`{limit: 9, settle: response.json.tokens}`, "$cost", "0 9; 0 1", "1 0 0 0"},
		"hierarchy":      {"[{name: all, limit: 2}, {name: each, parent: all, limit: 50%, dimensions: [user]}]", "$remote_user", "0 a; 0 a; 0 b; 0 c", "2 0 0 0"},
		"routes":         {whole, "$request_method $request_uri", "0 POST /api/a; 0 POST /api/b; 0 GET /api/a; 0 POST /web", "1 0 0 0"},
		"cookie":         {"{dimensions: [{name: s, from: 'cookie:s'}], policies: [{limit: 1, dimensions: [s]}]}", "$http_cookie", "0 s=1; 0 t=2;s=1; 0 s=2", "1 0 0 0"},
		"trusted proxy": {"{trusted_proxies: [10.0.0.0/8], policies: [{limit: 1, dimensions: [ip]}]}", "$remote_addr $http_x_forwarded_for",
			"0 10.0.0.1 192.0.2.1; 0 10.0.0.1 192.0.2.2; 0 10.0.0.1 192.0.2.2", "1 0 0 0"},
	} {
		log, err := Read(nginx(c.variables, c.rows, c.policy))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if r := must(log.Simulate()); fmt.Sprint(r.Refused, r.Delayed, r.LongestWaitMS, r.Tagged) != c.want {
			t.Errorf("%s: got %+v, want %s", name, r.Totals, c.want)
		}
	}
}

func TestFairQueueIsReplayedInArrivalOrder(t *testing.T) {
	for order, want := range map[string]bool{"fair": true, "arrival": false} {
		r := run(nginx("", "0; 0", "{limit: 1, action: queue, max_wait: 2s, order: "+order+"}"))
		if text := r.Text(0); r.Delayed != 1 || strings.Contains(text, "assumes arrival order") != want {
			t.Errorf("%s: %s", order, text)
		}
	}
}

func TestLaterFileReplacesAndOnlySelects(t *testing.T) {
	in := nginx("", "0; 0; 0", "policies: [{name: a, limit: 1}, {name: b, limit: 1, dimensions: [tenant]}]", "{name: a, limit: 2}")
	in.Only = []string{"a"}
	if r := run(in); r.Refused != 1 || len(r.Policies) != 1 {
		t.Error(r.Text(0))
	}
}

func TestErrors(t *testing.T) {
	for policy, want := range map[string]string{
		"{limit: 1, dimensions: [api_key]}":                  "$http_x_api_key",
		"{limit: 1, dimensions: [user]}":                     "no request in the log has a value",
		`{limit: 1, when: 'request.host == "a"'}`:            "$host",
		`{limit: 1, cost: 'int(request.headers["x-cost"])'}`: "$http_x_cost",
		"{limit: 1, algorithm: concurrency}":                 "$request_time",
		"{limit: 1, settle: response.json.n}":                "settle needs cost",
		"{limit: 1, routes: [a]}":                            "route matching",
		"{limit: 1, mode: off}":                              "no policies",
		"limit: 1\nbrust: 2":                                 "0.yaml:2:1",
		"[{name: a, limit: 1}, {name: a, limit: 2}]":         "is already used",
		"policies: {name: a}":                                "a list",
		"[~, 3]":                                             "0.yaml:1",
		"":                                                   "empty",
		"{dimensions: [{name: sub, from: 'jwt:sub'}], policies: [{limit: 1, dimensions: [sub]}]}": "--map",

		"{dimensions: [{name: email, from: 'form:email'}], policies: [{limit: 1, dimensions: [email]}]}":          "--map",
		"{dimensions: [{name: email, from: ['query:e', 'json:e']}], policies: [{limit: 1, dimensions: [email]}]}": "--map",
	} {
		if _, err := Read(nginx("$remote_addr $remote_user", "0 10.0.0.1 -", policy)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", policy, err, want)
		}
	}
}

func TestJSONMayHaveADimensionLate(t *testing.T) {
	quiet := strings.Repeat(`{"time":1800000000,"ip":"10.0.0.1"}`+"\n", 40000)
	for late, fails := range map[string]bool{"": true, `{"time":1800000001,"tenant":"a"}`: false} {
		in := input("-", "{limit: 1, dimensions: [tenant]}")
		in.Options.Stdin = strings.NewReader(quiet + late)
		if _, err := Read(in); (err != nil) != fails {
			t.Errorf("with %q: %v", late, err)
		}
	}
}

func TestHalfOfAnOddLimitKeepsTheRate(t *testing.T) {
	if got := scaled(Bucket{1, 3}.spec(), 0.5).Rate; got != (limiter.Rate{N: 1, Per: 2 * time.Minute, Burst: 2}) {
		t.Error(got)
	}
}

func TestReportsHideKeysAndEscapeText(t *testing.T) {
	const row = `0 live-0123456789abcdef /<script>\x1B`
	r := run(nginx("$http_x_api_key $request_uri", row+"; "+row, "{limit: 1, dimensions: [api_key]}"))
	var page strings.Builder
	if err := r.WriteHTML(&page); err != nil {
		t.Fatal(err)
	}
	has := func(s string) bool { return strings.Contains(page.String(), s) }
	if !has("sha256:") || !has(`/&lt;script&gt;\u001b`) || slices.ContainsFunc([]string{"live", "0123456789", "<script", "%!", "://"}, has) {
		t.Error(page.String())
	}
}

func TestClientsKeepTheirNamesInALongLog(t *testing.T) {
	rows := "0 acme; 0 acme" + strings.Repeat("; 1 globex-incorporated", 100_000)
	log := must(Read(nginx("$http_x_user_id", rows, "{limit: 1, dimensions: [user_id]}")))
	if len(log.Senders) != 2 || log.Senders[0].Name != "acme" || log.Senders[1].Name != "globex-incorporated" {
		t.Errorf("got %+v, want acme and globex-incorporated", log.Senders)
	}
}

func TestBounds(t *testing.T) {
	r := &Report{Requests: 1000, Totals: Totals{Refused: 2}}
	for text, fails := range map[string]bool{"refused > 0.1%": true, "refused>0.2 %": false, "refused >= 2": true, "good_clients > 0": false, "requests < 5000": true} {
		if err := must(ParseBound(text)).Check(r); (err != nil) != fails {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestOmittedValueIsCountedByAddress(t *testing.T) {
	r := run(nginx("$remote_addr $http_referer", "0 10.0.0.1 -; 0 10.0.0.1 -; 0 10.0.0.2 -",
		"{name: a, limit: 1, window: 1h, dimensions: [referer]}"))
	if text := r.Text(0); r.Refused != 1 || !strings.Contains(text, "by their address") {
		t.Errorf("got %d refused, want 1 and a note about the address:\n%s", r.Refused, text)
	}
}
