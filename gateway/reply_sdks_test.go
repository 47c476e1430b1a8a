package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/gateway/verdict"
)

const fromModelSDK = "X-Stainless-Retry-Count: 0"

func membersOf(t *testing.T, c *trip) (members map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(c.body), &members); err != nil {
		t.Fatalf("%v: %q", err, &c.out)
	}
	return members
}

func TestEveryRefusalHasAnErrorForSDKs(t *testing.T) {
	g := offlineGateway(t, `
pools: [{name: models, endpoints: [{address: "nowhere.invalid:80"}]}]
routes:
  - {name: plain, match: {path: "/plain/*"}, pool: models}
  - {name: models, match: {path: "/models/*"}, pool: models, api: openai}
`)
	limit := &verdict.Limit{Policy: "p", Quoted: `"p"`, Allows: "1 per 1s"}
	messages := map[verdict.Verdict]string{{Reason: verdict.Limited, Limit: limit}: "policy p allows 1 per 1s"}
	for reason := verdict.Limited; reason < verdict.Count(); reason++ {
		if reason != verdict.ClientGone {
			messages[verdict.Verdict{Reason: reason}] = reason.Title()
			messages[verdict.Verdict{Reason: reason, Detail: `a "b" \`}] = reason.Title() + `: a "b" \`
		}
	}
	for v, message := range messages {
		afterServe(g, func(x *exchange, _ verdict.Verdict) { x.refuse(v) })
		f := func(path, field, contentType string, want any) {
			t.Helper()
			c := newTrip("GET", path, field).run(g)
			members := membersOf(t, c)
			if object, ok := members["error"].(map[string]any); ok { // TestErrorShapes has the other members.
				members["error"] = map[string]any{"message": object["message"], "type": object["type"]}
			}
			if !reflect.DeepEqual(members["error"], want) || members["reason"] != v.Reason.String() {
				t.Errorf("%s with %s: got %s, want the error %v", path, field, c.body, want)
			}
			if got := c.header.Get("Content-Type"); got != contentType {
				t.Errorf("%s with %s: the type of %s is %s", path, field, c.body, got)
			}
		}
		object := map[string]any{"message": message, "type": v.Reason.String()}
		const fromOther = "User-Agent: other"
		f("/unrouted", fromModelSDK, "application/problem+json", object)
		f("/plain/v1/chat/completions", fromModelSDK, "application/problem+json", object)
		f("/models/v1/models", fromOther, "application/json", object)
		f("/plain/api/chat", fromOther, "application/problem+json", object)
		f("/models/api/chat", fromOther, "application/json", message)
		f("/models/api/chat/completions", fromModelSDK, "application/json", object)
		f("/models/api/v1beta/models", fromOther, "application/json", object)
	}
}

func TestErrorShapes(t *testing.T) {
	g := offlineGateway(t, `
pools: [{name: models, endpoints: [{address: "nowhere.invalid:80"}]}]
routes: [{name: models, pool: models, api: [openai, anthropic, gemini, ollama]}]
`)
	limit := &verdict.Limit{Policy: "p", Quoted: `"p"`, Allows: "1"}
	afterServe(g, func(x *exchange, _ verdict.Verdict) {
		x.refuse(verdict.Verdict{Reason: verdict.Limited, Limit: limit, Retry: 1})
	})
	const anthropic = `"error":{"message":"policy p allows 1","type":"rate_limit_error"}`
	for _, tc := range []struct{ path, field, want string }{
		{"/v1/chat/completions", "A: b", `"type":"limited","param":null,"code":"rate_limit_exceeded"}`},
		{"/v1/messages", "A: b", anthropic},
		{"/v1/models", "Anthropic-Version: 2023-06-01", anthropic},
		{"/v1beta/models/m:generateContent", "A: b", `"code":429,"status":"RESOURCE_EXHAUSTED","details":[{"@type":`},
		{"/api/chat", "A: b", `"error":"policy p allows 1"`},
	} {
		c := newTrip("GET", tc.path, tc.field).run(g)
		if isError := membersOf(t, c)["type"] == "error"; !strings.Contains(c.body, tc.want) || isError != (tc.want == anthropic) {
			t.Errorf("%s: want %s in %s", tc.path, tc.want, c.body)
		}
	}
}

func TestRefusalForCost(t *testing.T) {
	g := newGateway(t, `
routes: [{name: all, respond: {body: x}}]
policies:
  - {name: quota, when: 'request.path == "/quota"', algorithm: quota, limit: 10, window: never, status: 402, cost: &cost 'int(request.query.n)'}
  - {name: rate, when: 'request.path == "/rate"', limit: 10, burst: 5, window: 24h, cost: *cost}
  - {name: strike, when: 'request.path == "/strike"', dimensions: [ip], limit: 3, window: 24h, cost: *cost, penalty: {for: 1h}}
`)
	// f expects the cost and the remainder in the body, unless left is negative.
	f := func(policy string, cost, left int, detail string) {
		t.Helper()
		members := membersOf(t, newTrip("GET", fmt.Sprintf("/%s?n=%d", policy, cost), fromModelSDK).run(g))
		detail = "policy " + policy + " allows " + detail
		object := map[string]any{"message": detail, "type": "limited", "param": nil, "code": "rate_limit_exceeded"}
		if policy == "quota" {
			object["code"] = "insufficient_quota"
		}
		want := map[string]any{"detail": detail, "error": object, "cost": nil, "remaining": nil}
		if left >= 0 {
			want["cost"], want["remaining"] = float64(cost), float64(left)
		}
		for name, value := range want {
			if !reflect.DeepEqual(members[name], value) {
				t.Errorf("%s is %v, want %v", name, members[name], value)
			}
		}
	}
	const never = ", and waiting will not help because no request may cost more than "
	newTrip("GET", "/quota?n=6").run(g)
	f("quota", 5, 4, "10 in total; this request costs 5, with 4 left")
	f("quota", 10, 4, "10 in total; this request costs 10, with 4 left")
	f("quota", 11, 4, "10 in total; this request costs 11, with 4 left"+never+"10")
	if c := newTrip("GET", "/quota?n=5", "Accept: text/plain").run(g); !strings.HasSuffix(c.body, "(policy quota); this request costs 5, with 4 left\n") {
		t.Errorf("the text is %q", c.body)
	}
	newTrip("GET", "/quota?n=4").run(g)
	f("quota", 2, 0, "10 in total; this request costs 2, with 0 left")
	f("quota", 1, -1, "10 in total")
	f("rate", 6, 5, "10 per 24h; this request costs 6, with 5 left"+never+"5")

	newTrip("GET", "/strike?n=2").run(g)
	newTrip("GET", "/strike?n=2").run(g)
	f("strike", 2, -1, "3 per 24h, and this client is under a penalty for exceeding that")
}

func TestRefusalForReservedUnits(t *testing.T) {
	for _, limit := range []string{"algorithm: quota, window: never", "algorithm: quota, window: year", "window: 24h"} {
		arrived, release := make(chan struct{}), make(chan struct{})
		up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			close(arrived)
			<-release
		}))
		t.Cleanup(up.Close)
		g := newGateway(t, poolYAML("", up.Listener.Addr().String())+"routes: [{name: all, pool: api}]\n"+
			"policies: [{name: p, limit: 10, cost: 6, settle: response.bytes, "+limit+"}]")
		var running sync.WaitGroup
		running.Go(func() { newTrip("GET", "/").run(g) })
		<-arrived
		c := newTrip("GET", "/").run(g)
		close(release)
		running.Wait()
		const want = `costs an estimated 6, with 4 left, but more may be free soon because running requests have reserved units"`
		if !strings.Contains(c.body, want) || c.header.Get("Retry-After") != "1" {
			t.Errorf("%s: %q", limit, &c.out)
		}
	}
}

func TestGeminiRetryDelayEqualsRetryAfter(t *testing.T) {
	g := offlineGateway(t, `
pools: [{name: models, endpoints: [{address: "nowhere.invalid:80"}]}]
routes: [{name: models, pool: models, api: gemini}]
`)
	limit := &verdict.Limit{Policy: "p", Quoted: `"p"`, Allows: "1"}
	for _, retry := range []time.Duration{time.Hour, time.Minute, time.Hour, time.Second} {
		afterServe(g, func(x *exchange, _ verdict.Verdict) {
			x.refuse(verdict.Verdict{Reason: verdict.Limited, Limit: limit, Retry: retry})
		})
		c := newTrip("GET", "/v1beta/models/m:generateContent").run(g)
		if want := `"retryDelay":"` + c.header.Get("Retry-After") + `s"`; !strings.Contains(c.body, want) {
			t.Errorf("with %v left: want %s in %s", retry, want, c.body)
		}
	}
}
