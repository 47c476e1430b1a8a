package pool

import (
	"net/http"
	"testing"
	"testing/synctest"

	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

var stickyEndpoints = []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}

func hashingRig(t *testing.T, settings string) *rig {
	t.Helper()
	const user = "dimensions: [{name: user, from: 'header:x-user'}]\n"
	return newRig(t, user+poolYAML("    balance: ring_hash\n    hash_on: user\n"+settings, stickyEndpoints...))
}

// open begins a request, and leaves it open until the test ends.
func open(t *testing.T, v *Visit) verdict.Verdict {
	t.Helper()
	t.Cleanup(func() { v.Leave(mono.Now()) })
	if v.Enter(v.Pool, true).Refuses() || v.TakeSeat().Refuses() {
		t.Fatal("no seat")
	}
	_, refusal := v.Lease(false)
	return refusal
}

func TestEndpointsOfOpenRequests(t *testing.T) {
	f := func(settings, field string, want int) {
		t.Helper()
		g := hashingRig(t, settings)
		used := map[string]bool{}
		for range 100 {
			v := g.visit(field)
			open(t, v)
			used[v.Endpoint] = true
		}
		if len(used) != want {
			t.Errorf("%q with %q used %v, want %d endpoints", settings, field, used, want)
		}
	}
	f("", "x-user: ann", 1)
	f("", "x-other: ann", 3)
	f("    hash_overload: 25%\n", "x-user: ann", 3)
}

func TestFullEndpointDoesNotMoveAClient(t *testing.T) {
	g := hashingRig(t, "    connections: {max: 1, queue: 0}\n")
	open(t, g.visit("x-user: ann"))
	if got := open(t, g.visit("x-user: ann")); got.Reason != verdict.QueueFull {
		t.Errorf("the client's second request got %+v, want queue_full", got)
	}
	if got := open(t, g.visit()); got.Refuses() {
		t.Errorf("a request without a value got %+v", got)
	}
}

func TestWaitingClientLeavesItsPermitToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := hashingRig(t, "    connections: {max: 1}\n")
		first := g.visit("x-user: ann")
		open(t, first)
		refusals := make(chan verdict.Verdict)
		for range 2 { // With the first one, they would hold all three permits.
			v := g.visit("x-user: ann")
			go func() {
				v.Enter(v.Pool, true)
				v.TakeSeat()
				_, refusal := v.Lease(false)
				v.Leave(mono.Now())
				refusals <- refusal
			}()
			synctest.Wait()
		}
		other := g.visit()
		if got := open(t, other); got.Refuses() || other.Queued > 0 {
			t.Errorf("another client got %+v after %v", got, other.Queued)
		}
		first.Leave(mono.Now())
		for range 2 {
			if got := <-refusals; got.Refuses() {
				t.Errorf("a waiting request got %+v", got)
			}
		}
	})
}

func TestHashedClientStaysAfterA503(t *testing.T) {
	v := hashingRig(t, "").visit("x-user: ann")
	serve(t, v, "GET", response("", ""), Result{Status: 503, Sent: true}, Result{Status: 200, Sent: true})
	if v.Tries != 1 {
		t.Errorf("the request had %d attempts", v.Tries)
	}
}

// newCookie returns the Cookie header that the response of v asks for, or "".
func newCookie(t *testing.T, v *Visit) string {
	t.Helper()
	h := response("", "")
	v.AddCookie(h)
	line, ok := h.Lookup("set-cookie")
	if !ok {
		return ""
	}
	c, err := http.ParseSetCookie(string(line))
	if err != nil {
		t.Fatal(err)
	}
	return "Cookie: a=b; " + c.Name + "=" + c.Value
}

func TestCookieFollowsTheEndpointThatAnswers(t *testing.T) {
	g := newRig(t, poolYAML("    balance: round_robin\n    affinity_cookie: {}\n", stickyEndpoints...))
	ok := Result{Status: 200, Sent: true}
	first := g.visit("Cookie: weir_api=junk")
	serve(t, first, "GET", response("", ""), ok)
	cookie := newCookie(t, first)

	for _, status := range []int{200, 503, 200} {
		v := g.visit(cookie)
		serve(t, v, "GET", response("", ""), Result{Status: status, Sent: true}, ok)
		if v.Endpoint != first.Endpoint || newCookie(t, v) != "" {
			t.Errorf("a %d came from %s with %q, want %s and no new cookie", status, v.Endpoint, newCookie(t, v), first.Endpoint)
		}
	}

	moved := g.visit(cookie)
	serve(t, moved, "GET", response("", ""), Result{Fault: FaultConnect}, ok)
	next := g.visit(newCookie(t, moved))
	serve(t, next, "GET", response("", ""), ok)
	if moved.Endpoint == first.Endpoint || next.Endpoint != moved.Endpoint {
		t.Errorf("after %s failed, the client went to %s and then to %s", first.Endpoint, moved.Endpoint, next.Endpoint)
	}
}

func TestCookieWithMaxAgeIsRenewed(t *testing.T) {
	g := newRig(t, poolYAML("    affinity_cookie: {max_age: 1h}\n", stickyEndpoints...))
	cookie := "Cookie: a=b"
	for i := range 3 {
		v := g.visit(cookie)
		open(t, v)
		got := newCookie(t, v)
		if got == "" || i > 0 && got != cookie {
			t.Fatalf("response %d set %q after %q", i, got, cookie)
		}
		cookie = got
	}
}
