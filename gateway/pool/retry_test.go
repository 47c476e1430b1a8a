package pool

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/grpc"
)

// TestRetryRules compares every combination of inputs with the rules as the docs state them.
func TestRetryRules(t *testing.T) {
	type table struct {
		on     []string
		fault  Fault
		status int
		sent   bool
		method string
		stored bool
		tries  int
		budget bool
		due    int // 0 none, 1 in time, 2 over
	}
	may := func(r table) bool {
		const attempts = 3
		name := map[Fault]string{FaultConnect: "connect", FaultHandshake: "connect", FaultReset: "reset", FaultProtocol: "reset", FaultTimeout: "timeout", NoFault: fmt.Sprint(r.status)}[r.fault]
		listed := name != "" && slices.Contains(r.on, name)
		harmless := !r.sent || slices.Contains([]string{"GET", "HEAD", "OPTIONS", "PUT", "DELETE"}, r.method)
		return listed && harmless && r.stored && r.tries < attempts && r.budget && r.due != 2
	}
	rich := newRig(t, poolYAML("    retry: {attempts: 3, budget: 100%}\n", "127.0.0.1:1"))
	poor := newRig(t, poolYAML("    retry: {attempts: 3, budget: 0%}\n", "127.0.0.1:1"))
	now := mono.Now()
	empty := poor.pool.balancer.Budget()
	for empty.Retry(now) { // what there is in any case
	}
	full := rich.pool.balancer.Budget()
	for range 100_000 {
		full.Request(now)
	}
	n, yes := 0, 0
	check := func(r table) {
		g := rich
		if !r.budget {
			g = poor
		}
		p := *g.pool
		p.retryOn, _ = parseRetryOn(r.on)
		v := Visit{Pool: &p, Client: client{!r.stored}, Tries: r.tries, HeadAt: now, Result: Result{Fault: r.fault, Status: r.status, Sent: r.sent}}
		v.Due = [...]mono.Time{0, now.Add(time.Second), now}[r.due]
		_, got := v.retryAfter(r.method)
		if want := may(r); got != want {
			t.Fatalf("%+v: retry %v, want %v", r, got, want)
		}
		if n++; got {
			yes++
		}
	}
	for _, on := range [][]string{nil, {"connect"}, {"reset", "503"}, {"timeout"}, {"connect", "reset", "timeout", "500", "503"}} {
		for fault := NoFault; fault <= FaultAborted; fault++ {
			for _, status := range []int{200, 500, 503} {
				if fault != NoFault && status != 200 {
					continue
				}
				for _, method := range []string{"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "POST", "PATCH", "PURGE", "get"} {
					for bits := range 8 {
						for tries := 1; tries <= 4; tries++ {
							for due := range 3 {
								s := status
								if fault != NoFault {
									s = 0
								}
								check(table{on, fault, s, bits&1 > 0, method, bits&2 > 0, tries, bits&4 > 0, due})
							}
						}
					}
				}
			}
		}
	}
	if yes == 0 || yes == n {
		t.Errorf("%d of %d are retried: the table decides nothing", yes, n)
	}
}

func TestRetryOnRefusesNonsense(t *testing.T) {
	for _, s := range []string{"", "conect", "-1", "600", "5xx"} {
		if _, err := parseRetryOn([]string{s}); err == nil {
			t.Errorf("%q was taken", s)
		}
	}
}

func TestBackoff(t *testing.T) {
	g := newRig(t, poolYAML("    retry: {attempts: 5, budget: 100%, backoff: 8ms}\n", "127.0.0.1:1"))
	conf := g.pool
	for range 10_000 {
		conf.balancer.Budget().Request(mono.Now())
	}
	for tries, most := range map[int]time.Duration{1: 0, 2: 8 * ms, 3: 16 * ms, 4: 32 * ms} {
		var longest time.Duration
		for range 300 {
			v := Visit{Pool: conf, Client: client{}, Tries: tries, HeadAt: mono.Now(), Result: Result{Fault: FaultConnect}}
			wait, ok := v.retryAfter("GET")
			if !ok || wait < 0 || wait > most {
				t.Fatalf("after %d attempts: %v, %v; want up to %v", tries, wait, ok, most)
			}
			longest = max(longest, wait)
		}
		if longest < most/2 {
			t.Errorf("after %d attempts: never more than %v of %v", tries, longest, most)
		}
	}
}

func TestRetriesGoElsewhere(t *testing.T) {
	g := newRig(t, poolYAML("    retry: {attempts: 3, budget: 100%, backoff: 0s}\n", "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"))
	for range 20 { // as many as the budget has for a start
		script := []Result{{Fault: FaultReset, Sent: true}, {Status: 503, Sent: true}, {Status: 200, Sent: true}}
		if picked := serve(t, g.visit(), "GET", response("", ""), script...); len(picked) != 3 {
			t.Fatalf("tried %v", picked)
		}
	}
}

func TestRetryCodes(t *testing.T) {
	ended := func(c grpc.Code) Result { return Result{Status: 200, Sent: true, Code: c} }
	f := func(name, on, pushback string, stored bool, first Result, tries int, least time.Duration) {
		t.Helper()
		g := newRig(t, poolYAML("    retry: {attempts: 2, budget: 100%, on: ["+on+"]}\n", "127.0.0.1:1", "127.0.0.1:2"))
		v := g.visit()
		v.Client = client{!stored}
		picked := serve(t, v, "POST", response("grpc-retry-pushback-ms", pushback), first, ended(grpc.OK))
		if took := mono.Now().Sub(v.Request.Start); len(picked) != tries || v.Tries != tries || took < least || took > least+5*time.Second {
			t.Errorf("%s: %d attempts at %v in %v, want %d", name, v.Tries, picked, took, tries)
		}
	}
	f("named", "grpc-unavailable", "", true, ended(grpc.Unavailable), 2, 0)
	f("another", "grpc-unavailable", "", true, ended(grpc.Internal), 1, 0)
	f("one of two", "grpc-internal, grpc-unavailable", "", true, ended(grpc.Internal), 2, 0)
	f("none", "connect, reset", "", true, ended(grpc.Unavailable), 1, 0)
	f("no call", "grpc-unavailable", "", true, Result{Status: 200, Sent: true}, 1, 0)
	f("not known yet", "grpc-unavailable", "", true, ended(grpc.Awaited), 1, 0)
	f("a stream", "grpc-unavailable", "", false, ended(grpc.Unavailable), 1, 0)
	f("at once", "grpc-unavailable", "0", true, ended(grpc.Unavailable), 2, 0)
	f("later", "grpc-unavailable", "40", true, ended(grpc.Unavailable), 2, 40*time.Millisecond)
	f("much later", "grpc-unavailable", "60000", true, ended(grpc.Unavailable), 1, 0)
	f("never", "grpc-unavailable", "-1", true, ended(grpc.Unavailable), 1, 0)
	f("nonsense", "grpc-unavailable", "x", true, ended(grpc.Unavailable), 1, 0)
}
