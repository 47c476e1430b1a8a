package gateway

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"weir/gateway/pool"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/limiter"
	"weir/tls"
)

// TestRefusals renders any verdict: the body is valid JSON that says what the head says.
func TestRefusals(t *testing.T) {
	details := []string{"", "no route matches this host, path and method", `path has a backslash (\ or %5C)`, "TRACE is not served"}
	for f := range pool.FaultTunnel + 1 {
		details = append(details, f.String())
	}
	g := newGateway(t, "routes: [{name: other, match: {path: /other}, respond: {body: x}}]")
	rapid.Check(t, func(rt *rapid.T) {
		v := verdict.Verdict{Reason: verdict.Reason(rapid.IntRange(1, int(verdict.Count())-1).Draw(rt, "reason")), Detail: rapid.SampledFrom(details).Draw(rt, "detail")}
		if rapid.Bool().Draw(rt, "own status") {
			v.Status = rapid.IntRange(400, 599).Draw(rt, "status")
		}
		if v.Reason == verdict.Limited {
			v.Limit, v.Retry = &verdict.Limit{Policy: "p0", Quoted: `"p0"`, Allows: "1 per 1s"}, time.Duration(rapid.Int64Range(1, 1e12).Draw(rt, "retry"))
		}
		var id string
		afterServe(g, func(x *exchange, _ verdict.Verdict) {
			id = strings.Clone(x.request.ID())
			x.refuse(v)
		})
		c := newTrip("GET", "/").run(g)
		if v.Reason == verdict.ClientGone && c.out.Len() == 0 {
			return
		}
		var p struct {
			Type, Title, Reason, Detail string
			Status                      int
			RequestID                   string   `json:"request_id"`
			Violated                    []string `json:"violated-policies"`
			RetryMS                     int64    `json:"retry_after_ms"`
		}
		if err := json.Unmarshal([]byte(c.body), &p); err != nil {
			rt.Fatalf("%v: %s", err, c.body)
		}
		if p.Reason != v.Reason.String() || p.Title == "" || p.Status != c.status || p.RequestID != id || v.Limit == nil && p.Detail != v.Detail {
			rt.Fatalf("%+v of %+v", p, v)
		}
		want := v.Reason.String()
		if v.Reason == verdict.Limited {
			want += `; policy="p0"`
			if len(p.Violated) != 1 || p.Violated[0] != "p0" || p.RetryMS != int64((v.Retry+999_999)/time.Millisecond) {
				rt.Fatalf("%+v of %+v", p, v)
			}
		}
		if !slices.Equal(c.header["Weir-Reason"], []string{want}) || c.header.Get("Content-Type") != "application/problem+json" || !c.whole {
			rt.Fatalf("%q, want the reason %q", &c.out, want)
		}
	})
}

func TestPlainRefusal(t *testing.T) {
	const yaml = "routes: [{name: all, respond: {body: x}}]\npolicies: [{name: p0, limit: 1, window: 1h}]\n"
	g := newGateway(t, yaml)
	newTrip("GET", "/").run(g)
	c := newTrip("GET", "/", "Accept: text/plain, */*").run(g)
	if c.body != "Quota exceeded (policy p0)\n" || !strings.HasPrefix(c.header.Get("Content-Type"), "text/plain") {
		t.Errorf("%q", &c.out)
	}
	reload(t, g, yaml+"headers: {reason: false}")
	if c := newTrip("GET", "/").run(g); c.status != 429 || c.header["Weir-Reason"] != nil {
		t.Errorf("with Weir-Reason off: %q", &c.out)
	}
}

func TestFixedReplies(t *testing.T) {
	g := newGateway(t, `
dimensions: [{name: who, from: "header:x-who", default: you}]
routes:
  - {name: text, match: {path: /text}, respond: {status: 203, body: "hello"}, response: {set: [{name: X-Who, value: "${who}"}]}}
  - {name: json, match: {path: /json}, respond: {body: "{}", headers: [{name: content-type, value: application/json}, {name: X-A, value: b}]}}
  - {name: empty, match: {path: /empty}, respond: {status: 204}}
  - {name: moved, match: {path: "/old/*"}, redirect: {status: 308, to: "https://${host}/new${uri}"}}
  - {name: back, match: {path: /back}, redirect: {to: "/login?from=${path}&who=${who}"}, response: {set: [{name: x-a, value: b}]}}
policies: [{name: all, limit: 10, window: 10s}]
`)
	f := func(path string, status int, body string, fields ...string) {
		t.Helper()
		c := newTrip("GET", path+"?q=1").run(g)
		head := c.out.String()
		if date, err := http.ParseTime(c.header.Get("Date")); err != nil || time.Since(date) < -time.Second || time.Since(date) > time.Minute {
			t.Errorf("%s: Date is %v: %v", path, date, err)
		}
		if c.status != status || c.body != body {
			t.Errorf("%s: %d %q, want %d %q", path, c.status, c.body, status, body)
		}
		for _, want := range append(fields, `RateLimit-Policy: "all";q=10;w=10`) {
			if !strings.Contains("\r\n"+head, "\r\n"+want) {
				t.Errorf("%s: no %q in %q", path, want, head)
			}
		}
	}
	f("/text", 203, "hello", "Content-Type: text/plain; charset=utf-8\r\n", "X-Who: you\r\n")
	f("/json", 200, "{}", "content-type: application/json\r\n", "X-A: b\r\n")
	f("/empty", 204, "")
	f("/old/a", 308, "", "Location: https://test.local/new/old/a?q=1\r\n")
	f("/back", 302, "", "Location: /login?from=/back&who=you\r\n", "x-a: b\r\n")
}

// TestGRPCRefusals: a gRPC client gets a status of its own protocol, in trailers alone; others do not.
func TestGRPCRefusals(t *testing.T) {
	ill := "  - {name: ill, health: {panic: 0%}, endpoints: [{address: 'nowhere.invalid:80'}]}\n"
	g := offlineGateway(t, "pools:\n"+ill+`routes:
  - {name: limited, match: {path: /limited}, respond: {body: x}}
  - {name: ill, match: {path: /ill}, pool: ill}
policies: [{name: none, limit: 1, window: 1h, cost: 2, routes: [limited]}]
`)
	p := pair{&http.Client{Transport: &http.Transport{Protocols: protocols("h2c"), DisableCompression: true}}, "http://" + front(t, g)}
	t.Cleanup(p.client.CloseIdleConnections)
	f := func(path, contentType string, status int, code, message string, soonest, latest int) {
		t.Helper()
		req, _ := http.NewRequest("POST", p.url+path, strings.NewReader("\x00\x00\x00\x00\x00"))
		req.Header.Set("Content-Type", contentType)
		resp, err := p.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != status || resp.Header.Get("Grpc-Status") != code || !strings.HasPrefix(resp.Header.Get("Grpc-Message"), message) || err != nil || (code != "") != (len(b) == 0) {
			t.Errorf("%s: %d %v %q %v", path, resp.StatusCode, resp.Header, b, err)
		}
		if ms, err := strconv.Atoi(resp.Header.Get("Grpc-Retry-Pushback-Ms")); (err == nil) != (code != "") || ms < soonest || ms > latest {
			t.Errorf("%s: pushback %q", path, resp.Header.Get("Grpc-Retry-Pushback-Ms"))
		}
		if details := resp.Header.Get("Grpc-Status-Details-Bin"); (details != "") != (soonest > 0) {
			t.Errorf("%s: the details are %q, want them only if a retry can succeed", path, details)
		}
	}
	f("/limited", "application/grpc", 200, "8", "Quota exceeded: policy none allows", -1, -1)
	f("/limited", "application/json", 429, "", "", 0, 0)
	f("/ill", "application/grpc+proto", 200, "14", "No endpoint is available", 1000, 3000)
	f("/nowhere", "application/grpc", 200, "12", "No route matches", -1, -1)
	counted := g.hub.Route("limited")
	for end := time.Now().Add(5 * time.Second); counted.GRPC(8) != 1 || g.Snapshot().noRoute.GRPC(12) != 1; time.Sleep(time.Millisecond) {
		if time.Now().After(end) { // a request is counted when its client has the answer already
			t.Fatalf("%d and %d are counted", counted.GRPC(8), g.Snapshot().noRoute.GRPC(12))
		}
	}
}

// TestPushback: a client is told when it may try again, never sooner than that can work, and to leave it where it cannot, or not in the time
// that the client has.
func TestPushback(t *testing.T) {
	rules := newGateway(t, "routes: [{name: all, respond: {body: x}}]").Snapshot().Rules
	limited := func(retry time.Duration) verdict.Verdict {
		return verdict.Verdict{Reason: verdict.Limited, Retry: retry}
	}
	f := func(name string, v verdict.Verdict, timeout string, soonest, latest int64, ok bool) {
		t.Helper()
		r, _ := request.Parse(rules, new(tls.Conn), "POST / HTTP/1.1\r\nHost: a\r\nGrpc-Timeout: "+timeout+"\r\n\r\n")
		var least, most int64 = 1 << 40, -2
		for range 2000 {
			delay, is := retryDelay(v)
			ms := pushback(delay, pool.ClientDeadline(r).Sub(r.Start))
			if is != ok {
				t.Fatalf("%s: %v", name, is)
			}
			least, most = min(least, ms), max(most, ms)
		}
		if least < soonest || most > latest || latest-soonest > 1000 && most-least < (latest-soonest)*9/10 {
			t.Errorf("%s: %d to %d ms, want %d to %d", name, least, most, soonest, latest)
		}
	}
	f("a limit", limited(time.Second), "", 1000, 1150, true)
	f("less than a millisecond", limited(time.Microsecond), "", 1, 51, true)
	f("an hour", limited(time.Hour), "", 3_600_000, 3_660_000, true)
	f("never", limited(limiter.Never), "", -1, -1, true)
	f("longer than clients count", limited(100*24*time.Hour), "", -1, -1, true)
	f("when others are done", limited(limiter.Unknown), "", 1000, 3000, true)
	f("longer than the client waits", limited(10*time.Second), "5S", -1, -1, true)
	f("while the client waits", limited(10*time.Second), "1M", 10_000, 11_050, true)
	f("shed", verdict.Verdict{Reason: verdict.Shed, Retry: 2 * time.Second}, "", 2000, 5000, true)
	f("no room", verdict.Verdict{Reason: verdict.QueueFull}, "", 1000, 3000, true)
	f("nobody there", verdict.Verdict{Reason: verdict.NoEndpoint}, "", 1000, 3000, true)
	f("too large", verdict.Verdict{Reason: verdict.TooLarge}, "", -1, -1, true)
	f("a bad token", verdict.Verdict{Reason: verdict.Unauthenticated}, "", -1, -1, true)
	f("no keys yet", verdict.Verdict{Reason: verdict.Unauthenticated, Status: 503}, "", 1000, 3000, true)
	f("what an endpoint may have done", verdict.Verdict{Reason: verdict.UpstreamError}, "", 0, 0, false)
	f("what an endpoint may do still", verdict.Verdict{Reason: verdict.UpstreamTimeout}, "", 0, 0, false)
}

func TestRepeatedRefusalsShareOnlyWhatIsCommon(t *testing.T) {
	g := newGateway(t, `
routes: [{name: a, match: {path: /a}, respond: {body: x}}, {name: b, respond: {body: x}}]
policies:
  - {name: a, routes: [a], limit: 1, window: 1h}
  - {name: b, routes: [b], algorithm: quota, limit: 1, window: never, status: 402}
`)
	newTrip("GET", "/a").run(g)
	newTrip("GET", "/b").run(g)
	bodies := map[string]bool{}
	for _, name := range []string{"a", "a", "a", "b", "b", "a"} {
		c := newTrip("GET", "/"+name).run(g)
		want := map[string]struct{ status, retryAfters int }{"a": {429, 1}, "b": {402, 0}}[name]
		if c.status != want.status || len(c.header["Retry-After"]) != want.retryAfters || len(c.header["Ratelimit"]) != 1 {
			t.Errorf("the head for %s is wrong: %q", name, &c.out)
		}
		if bodies[c.body] || !json.Valid([]byte(c.body)) || !strings.Contains(c.body, "policy "+name+" allows") {
			t.Errorf("the body for %s is wrong: %s", name, c.body)
		}
		bodies[c.body] = true
	}
}
