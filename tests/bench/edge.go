package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// The legs of bench edge, beside weir, nginx, haproxy and legBefore.
const (
	legFastHTTP  = "fasthttp"
	legBareNginx = "nginx-bare" // with limit_req alone
)

// tlsConns is small, because wrk connects anew in each round, and its handshakes would fill the round.
const tlsConns = 16

// edgeLoad is one row of the table.
type edgeLoad struct {
	key, name string
	settings  settings
	conns     int // 0: -conns
	script    string
	adminPath string // See scenario.
	load      loader // nil: wrk
}

func edgeLoads() []edgeLoad {
	return []edgeLoad{
		{key: "get", name: "GET, 64 connections"},
		{key: "key", name: "10,000 API keys with a quota that three gateways share", settings: settings{Key: true}, load: trioLoad(apiKeys)},
		{key: "window", name: "the same with a sliding window of an hour", settings: settings{Key: true, Sliding: true}, load: trioLoad(apiKeys)},
		{key: "permits", name: "GET with shared permits and a fair queue", settings: settings{Shared: true}},
		{key: "log", name: "GET with a JSON access log", settings: settings{Log: true}},
		{key: "tls", name: "TLS keep-alive, 1.3 kB of browser headers", settings: settings{TLS: true}, script: browserScript, conns: tlsConns},
		{key: "policies", name: "10,000 keys, 1,000 policies", settings: manyPolicies(), script: clientsScript},
		{key: "post4", name: "4 kB POST of JSON", script: chatScript},
		{key: "json", name: "4 kB POST with a json: dimension", settings: settings{JSON: true}, script: chatScript},
		{key: "post16", name: "16 kB POST", script: postScript(16_000)},
		{key: "post64", name: "64 kB POST", script: postScript(64_000)},
		{key: "get32", name: "32 kB response", settings: settings{Bytes: 32_000}},
		{key: "get1m", name: "1 MB download", settings: settings{Bytes: 1_000_000}, conns: 8}, // more would exhaust the kernel's memory for TCP
		{key: "cache", name: "cache hit", settings: settings{Cache: true}},
		{key: "refused", name: "refused with 429", settings: settings{Refuse: true}},
		{key: "close", name: "a connection per request", script: `wrk.headers["Connection"] = "close"`},
		{key: "handshake", name: "a full TLS handshake per request", settings: settings{TLS: true}, load: ownLoad("handshakes")},
		{key: "many", name: "1,000 connections", conns: 1000, settings: settings{Crowd: true}},
		{key: "cores", name: "two cores, shared with the load generator", settings: settings{Threads: 2}},
		{key: "h2", name: "HTTP/2 over TLS", settings: settings{HTTP2: true, TLS: true}, load: h2Load("https://", false)},
		{key: "h3", name: "HTTP/3", settings: settings{HTTP3: true, TLS: true}, load: ownLoad("h3load")},
		{key: "grpc", name: "gRPC, unary", settings: settings{HTTP2: true, GRPC: true}, load: h2Load("http://", true)},
	}
}

// manyPolicies adds 997 policies that never apply. The route rules out half of them, and a value of the request the other half.
func manyPolicies() settings {
	extra := upTo(100)
	others := make([]other, 997)
	for i := range others {
		others[i] = other{N: i, Route: i % len(extra), ByValue: i%2 == 1}
	}
	return settings{Extra: extra, Others: others}
}

func upTo(n int) []int {
	out := make([]int, n)
	for i := range out {
		out[i] = i
	}
	return out
}

// clientsScript makes wrk cycle through 10,000 clients in 100 tenants.
var clientsScript = strings.TrimLeft(`
local requests = {}
for i = 1, 10000 do
  requests[i] = wrk.format("GET", "`+requestPath+`", {
    ["Host"] = "api.example.com", ["x-api-key"] = "k-" .. i, ["x-user-id"] = "user-" .. i, ["x-tenant"] = "tenant-" .. (i % 100)})
end
local n = 0
request = function()
  n = n % 10000 + 1
  return requests[n]
end
`, "\n")

func postScript(bytes int) string {
	return fmt.Sprintf("wrk.method = \"POST\"\nwrk.body = string.rep(\"x\", %d)\n", bytes)
}

// chatScript posts a conversation of 4 kB, with the model's name at its end.
const chatScript = `
local paragraph = string.rep("The quick brown fox jumps over the lazy dog. ", 5) .. "Is that so?\\n"
local message = '{"role":"user","content":"' .. string.rep(paragraph, 4) .. '"}'
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = '{"messages":[' .. string.rep(message .. ",", 3) .. message .. '],"max_tokens":1024,"temperature":0.7,"model":"large"}'
`

var browserScript = `
wrk.headers["User-Agent"] = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"
wrk.headers["Accept"] = "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"
wrk.headers["Accept-Encoding"] = "gzip, deflate, br, zstd"
wrk.headers["Accept-Language"] = "en-US,en;q=0.9"
wrk.headers["Referer"] = "https://app.example.com/orders?page=2"
wrk.headers["Sec-Fetch-Dest"] = "empty"
wrk.headers["Sec-Fetch-Mode"] = "cors"
wrk.headers["Sec-Fetch-Site"] = "same-site"
wrk.headers["Cookie"] = "session=" .. string.rep("0123456789", 75)
`

// runEdge measures every load at every gateway, and writes one table.
func runEdge(ctx context.Context, opt *options) error {
	if err := checkEdgeScenarios(opt.scenarios); err != nil {
		return err
	}
	var tables []*table
	for _, l := range edgeLoads() {
		if !opt.wants(l.key) {
			continue
		}
		t, err := l.measure(ctx, *opt)
		if err != nil {
			fmt.Print(edgeTable(opt, tables)) // what is known so far; the file is not written
			return fmt.Errorf("%s: %w", l.name, err)
		}
		tables = append(tables, t)
	}
	if opt.before != "" {
		fmt.Println(edgeTable(opt, tables) + "\n" + changes(tables))
		dropEarlier(opt, tables)
	}
	connections, err := measureConnections(ctx, opt)
	if err != nil {
		return err
	}
	latency, err := measureLatency(ctx, opt)
	if err != nil {
		return err
	}
	report := heading(opt, "The cost of a request") + edgeTable(opt, tables) + "\n" + changes(tables)
	return publishIfQuiet(opt, report+latency+connections+edgeMethod(opt), tables)
}

// checkEdgeScenarios returns an error if a name is not the key of a row.
func checkEdgeScenarios(names []string) error {
	keys := []string{latencyKey}
	for _, l := range edgeLoads() {
		keys = append(keys, l.key)
	}
	for _, f := range connectionFigures() {
		keys = append(keys, f.key)
	}
	return checkScenarios(names, keys)
}

// checkScenarios returns an error if a name is not among the keys.
func checkScenarios(names, keys []string) error {
	for _, name := range names {
		if !slices.Contains(keys, name) {
			return fmt.Errorf("no scenario is called %q: use one of %s", name, strings.Join(keys, ", "))
		}
	}
	return nil
}

// wants reports whether -scenarios is absent or has key.
func (opt *options) wants(key string) bool {
	return len(opt.scenarios) == 0 || slices.Contains(opt.scenarios, key)
}

func (l edgeLoad) measure(ctx context.Context, opt options) (*table, error) {
	sc := scenario{name: l.name, settings: l.settings, legs: opt.legs, script: l.script, load: l.load, verify: noErrors, patient: true}
	sc.settings.Edge = true
	if l.settings.Refuse {
		sc.verify = nearlyAllRefused
	}
	if l.settings.HTTP2 { // the engine serves only HTTP/1
		sc.legs = without(sc.legs, legFastHTTP)
	}
	if l.settings.Key {
		sc.patient, opt.duration = false, trioRound
	}
	if l.settings.Key && exec.CommandContext(ctx, opt.before, "customers", "--help").Run() != nil { // it is older than API keys
		sc.legs = without(sc.legs, legBefore)
	}
	if l.settings.JSON {
		help, _ := exec.CommandContext(ctx, opt.before, "explain", "--help").Output()
		if !strings.Contains(string(help), "--data") { // it is too old to read bodies
			sc.legs = without(sc.legs, legBefore)
		}
	}
	if l.settings.HTTP3 { // nginx 1.22 has none
		sc.legs = without(sc.legs, legFastHTTP, "nginx", legBareNginx, "haproxy")
	}
	if l.settings.Threads > 1 {
		opt.gatewayCore, opt.loadCore = -1, -1
	}
	opt.conns = cmp.Or(l.conns, opt.conns)
	return measureQuietly(ctx, &opt, sc)
}

func edgeMethod(opt *options) string {
	var versions strings.Builder
	for _, leg := range without(opt.legs, legFastHTTP, legBareNginx, legTwin) {
		fmt.Fprintf(&versions, "- %s\n", versionOfLeg(opt, leg))
	}
	bare := ""
	if slices.Contains(opt.legs, legBareNginx) {
		bare = ` "nginx, bare" uses ` + "`limit_req`" + " but adds no headers."
	}
	return fmt.Sprintf(`
## Method

All gateways share one core and are under load at the same time, so noise affects them equally. Each has its own load generator,
which shares the other core with the upstream. The results reflect a busy host with cold CPU caches. Each workload runs for
%d × %s, and the gateways restart every %d rounds, with a warm-up of %s. If the results vary widely, the workload runs for up to three
times as many rounds.

CPU per request is the user and kernel time of all of a gateway's processes, divided by the number of completed requests. Ratios are
computed per round. The table shows their median, with the range in parentheses. A round with an error status, a truncated body or a socket
error is repeated once for all gateways. The run fails if that round fails again. A workload is measured again if two copies of weir differ
by more than %.0f %%, and the run fails if that happens three times.

weir runs with its default settings and one limit per key. Other proxies do the same work: they limit by the same key and add the same
request and response headers. nginx's buffers are large enough to keep every body in memory, and it uses `+"`multi_accept`"+` for 1,000
connections.%s Access logs are off unless a row says otherwise.

In some rows, weir does more work than the other proxies:

- With 1,000 policies, the others are configured with only the limit that applies.
- With API keys, only weir verifies them and looks up their plan. Its three gateways get equal shares of the requests, encrypt their
  messages and save their counts. The row adds up the CPU of all three. The other proxies run alone, with a local limit. Its rounds
  last %s, without restarts, and it is exempt from the limit on noise. Much of that work is periodic, so it costs less per request at
  [higher rates](../sizing.md).
- With shared permits, only weir limits concurrency. It runs as a cluster of one gateway, which shares the rate limit too.
- With a json: dimension, only weir parses the body.

Versions:

%s- load: %s, h2load, and quic-go's client for HTTP/3

Repeat with `+"`make bench`"+`. To compare weir's two HTTP/1 engines, add `+"`BENCHFLAGS=\"-legs weir,nginx,fasthttp\"`"+`.
`, opt.rounds, opt.duration.Round(time.Second), roundsPerStart, usualWarmUp, 100*maxNoise, bare, trioRound, versions.String(), wrkVersion())
}
