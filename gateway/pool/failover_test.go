package pool

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/base/mono"
)

func plainPool(endpoints int, settings string) string {
	var list []string
	for i := range endpoints {
		list = append(list, fmt.Sprintf("{address: '127.0.0.1:%d'}", i+1))
	}
	return fmt.Sprintf("pools: [{name: api, endpoints: [%s], %s}]\n", strings.Join(list, ", "), settings)
}

// connect plays a POST whose endpoints behave as hosts says, in the order in which the request meets them. A host is up, refuses,
// has vanished, or is slow for the first 2.5 s. The result lists the attempts with the time at which each ended.
func connect(t *testing.T, v *Visit, hasFallback bool, hosts []string) string {
	var log []string
	met := map[string]string{}
	elapsed := func() time.Duration { return mono.Now().Sub(v.Request.Start) }
	v.SetDeadline(30 * time.Second)
	for again := true; again; again = v.RetryWithin(nil, "POST") {
		if _, refusal := v.Lease(hasFallback); refusal.Refuses() {
			t.Fatal(refusal)
		}
		if met[v.Endpoint] == "" {
			met[v.Endpoint] = hosts[len(met)]
		}
		host := met[v.Endpoint]
		isUp := func() bool { return host == "up" || (host == "slow" && elapsed() >= 2500*ms) }
		for host != "refuses" && !isUp() && (mono.Now().Sub(v.Begun) < time.Second || v.KeepsConnecting()) {
			time.Sleep(100 * ms)
		}
		if isUp() {
			v.Report(Result{Status: 200, Sent: true}, response("", ""))
		} else {
			v.Report(Result{Fault: FaultConnect}, nil)
		}
		log = append(log, fmt.Sprint(host, " ", elapsed()))
	}
	v.Leave(mono.Now())
	return strings.Join(log, ", ")
}

type goneClient struct{ client }

func (goneClient) Gone() bool { return true }

func TestFailover(t *testing.T) {
	for _, test := range []struct {
		hosts, settings, want string
		hasFallback, isGone   bool
	}{
		{hosts: "slow", want: "slow 2.5s"},
		{hosts: "vanished", want: "vanished 30s"},
		{hosts: "vanished up", want: "vanished 1s, up 1s"},
		{hosts: "slow slow", want: "slow 1s, slow 2.5s"},
		{hosts: "slow refuses", want: "slow 1s, refuses 1s, slow 2.5s"},
		{hosts: "slow vanished", want: "slow 1s, vanished 5s, slow 5s"},
		{hosts: "refuses refuses refuses up", want: "refuses 0s, refuses 0s, refuses 0s, up 0s"},
		{hosts: "refuses refuses refuses", want: "refuses 0s, refuses 0s, refuses 0s"},
		{hosts: "refuses refuses up", settings: "retry: {attempts: 2}", want: "refuses 0s, refuses 0s"},
		{hosts: "slow up", settings: "retry: {attempts: 1}", want: "slow 2.5s"},
		{hosts: "slow up", settings: "retry: {on: [reset]}", want: "slow 2.5s"},
		{hosts: "slow", settings: "connections: {dial_timeout: 1s}", want: "slow 1s, slow 2s"},
		{hosts: strings.Repeat("refuses ", 12), want: strings.Repeat("refuses 0s, ", 11) + "refuses 0s"},
		{hosts: strings.Repeat("refuses ", 39) + "up", want: strings.Repeat("refuses 0s, ", 39) + "up 0s"},
		{hosts: "vanished vanished vanished", hasFallback: true, want: "vanished 1s, vanished 2s"},
		{hosts: "vanished up", isGone: true, want: "vanished 1s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			hosts := strings.Fields(test.hosts)
			v := newRig(t, plainPool(len(hosts), test.settings)).visit()
			if test.isGone {
				v.Client = goneClient{}
			}
			if got := connect(t, v, test.hasFallback, hosts); got != test.want {
				t.Errorf("%+v: got %s", test, got)
			}
			holds(t, v.Pool, 0, 0, 0)
		})
	}
}

func TestDefaultBudgetSparesFailover(t *testing.T) {
	f := func(settings string, first Result, wantTries int) {
		t.Helper()
		g := newRig(t, plainPool(2, settings))
		for g.pool.balancer.Budget().Retry(mono.Now()) {
		}
		if got := serve(t, g.visit(), "GET", response("", ""), first, Result{Status: 200, Sent: true}); len(got) != wantTries {
			t.Errorf("the request tried %v, want %d endpoints", got, wantTries)
		}
	}
	f("", Result{Fault: FaultConnect}, 2)
	f("", Result{Fault: FaultReset, Sent: true}, 2)
	f("", Result{Status: 503, Sent: true}, 1)
	f("retry: {budget: 20%}", Result{Fault: FaultConnect}, 1)
}

func TestOnlyDefaultsAreLenient(t *testing.T) {
	f := func(yaml string, wantWait time.Duration, wantLenient bool) {
		t.Helper()
		p := newRig(t, yaml).pool
		if wait := max(p.gateConf.MaxWait, p.gateConf.LongWait); wait != wantWait || p.balance.LenientBreakers != wantLenient {
			t.Errorf("the queue waits %v, and lenient breakers are %v", wait, p.balance.LenientBreakers)
		}
	}
	f(plainPool(1, ""), 30*time.Second, true)
	f(plainPool(1, "connections: {max: 1000}"), 10*time.Second, true)
	f(plainPool(1, "breaker: {failure_threshold: 10}"), 30*time.Second, false)
	f(plainPool(1, "")+"backpressure: {}", 10*time.Second, true)
	f(plainPool(1, "")+"backpressure: {circuit_breaker: {timeout: 30s}}", 10*time.Second, false)
}
