package explain

import (
	"testing"

	"weir/gateway/policy"
)

func TestListenerRangesApplyToDescribedRequests(t *testing.T) {
	g := newGateway(t, `listeners:
  - {name: web, address: '127.0.0.1:8000', deny: [192.0.2.7]}
  - {name: office, address: '127.0.0.1:8001', allow: [192.0.2.7]}
  - {name: checks, address: '127.0.0.1:8002', decide: check, allow: [127.0.0.1]}
routes: [{name: all, respond: {}}]`)
	for listener, refuses := range map[string]bool{"web": true, "office": false, "checks": false, "": false} {
		for _, headers := range []map[string]string{nil, {}} {
			q := policy.CheckQuestion{Listener: listener, Headers: headers, Metadata: map[string]string{"endpoint": "/", "ip": "192.0.2.7"}}
			if got := g.Snapshot().Check(q).Refusal; got.Refuses() != refuses {
				t.Errorf("a check for the listener %q gets %+v", listener, got)
			}
		}
	}
	withoutIP := policy.CheckQuestion{Listener: "office", Headers: map[string]string{}}
	if got := g.Snapshot().Check(withoutIP).Refusal; !got.Refuses() {
		t.Error("a check without an address passes an allow list")
	}
	for url, want := range map[string]string{"http://a:8000/": "blocked", "http://a:8001/": "pass", "/": "pass"} {
		if e, err := Request(g, g.Snapshot(), Question{URL: url, Remote: "192.0.2.7"}); err != nil || e.Verdict != want {
			t.Errorf("%s: got %+v and %v, want %s", url, e, err, want)
		}
	}
}

func TestDrainedPoolStillGuardsSpellings(t *testing.T) {
	const drained = "split: [{pool: api, weight: 0}, {pool: canary, weight: 1}]"
	pools := poolYAML("", endpoint(t, 200)) + "  - {name: canary, endpoints: [{address: '" + endpoint(t, 200) + "'}]}\n"
	for staff, site := range map[string]string{"pool: api": drained, drained: "pool: api"} {
		g := newGateway(t, pools+"routes: [{name: staff, match: {path: '/staff/*'}, allow: [10.0.0.1], "+staff+"}, {name: site, "+site+"}]")
		if got := get(t, g, "/STAFF/x"); got != 403 {
			t.Errorf("with %s on the guarded route, the status is %d", staff, got)
		}
	}
}

func TestCanaryRouteExposesNoGuardedOrInternalPath(t *testing.T) {
	const listeners = "listeners: [{name: web, address: '127.0.0.1:8000'}, {name: inner, address: '127.0.0.1:8001'}]\n"
	g := newGateway(t, listeners+poolYAML("", endpoint(t, 200))+"  - {name: canary, endpoints: [{address: '"+endpoint(t, 200)+`'}]}
routes:
  - {name: stock, match: {path: '/shop/stock/*', listeners: [inner]}, pool: api}
  - {name: pay, match: {path: '/shop/pay/*'}, pool: api, allow: [10.0.0.1]}
  - {name: beta, match: {path: '/shop/*', query: [{name: beta}]}, pool: canary}
  - {name: options, match: {path: '/shop/*', methods: [OPTIONS]}, respond: {}}
  - {name: shop, match: {path: '/shop/*'}, pool: api}`)
	for url, want := range map[string]int{"/shop/stock/a?beta=1": 404, "/shop/PAY/a?beta=1": 403, "/shop/a?beta=1": 0} {
		if e, err := Request(g, g.Snapshot(), Question{URL: url, Listener: "web"}); err != nil || e.Status != want {
			t.Errorf("%s: got %+v and %v, want %d", url, e, err, want)
		}
	}
}

func TestExplanationAnswersForTheNamedListener(t *testing.T) {
	g := newGateway(t, `listeners: [{name: web, address: '127.0.0.1:8000'}, {name: asked, address: '127.0.0.1:8001', decide: nginx}]
trusted_proxies: [127.0.0.1/32]
routes: [{name: page, match: {path: /page}, respond: {body: ok}}, {name: moved, match: {path: /moved}, respond: {status: 303}}, {name: rest}]`)
	const forwarded = "the calling proxy is allowed to forward the request"
	for _, c := range []struct {
		url, listener, answer string
		status                int
	}{
		{"/page", "web", "respond 200", 0},
		{"/page", "asked", forwarded, 0},
		{"/moved", "asked", "respond 303", 0},
		{"/other", "web", "", 404},
		{"/other", "asked", forwarded, 0},
		{"/other", "", forwarded, 0},
	} {
		e, err := Request(g, g.Snapshot(), Question{URL: c.url, Listener: c.listener, Remote: "127.0.0.1"})
		if err != nil || e.Status != c.status || e.Answer != c.answer {
			t.Errorf("%s at %q: got %+v and %v", c.url, c.listener, e, err)
		}
	}
}
