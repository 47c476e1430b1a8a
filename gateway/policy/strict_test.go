package policy

import (
	"context"
	"net"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/need"
	"weir/limiter"
)

// startRedis runs a server until the test ends, and returns the configuration that uses it.
func startRedis(t *testing.T) string {
	need.Program(t, "redis-server")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	mustDo(t, err)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	l.Close()
	redis := exec.CommandContext(t.Context(), "redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir())
	mustDo(t, redis.Start())
	t.Cleanup(func() { _ = redis.Wait() })
	return "redis: {addresses: ['127.0.0.1:" + port + "'], timeout: 1s}\n"
}

func TestEstimatesInRedisDontAskForPayment(t *testing.T) {
	yaml := oneRoute + startRedis(t) + `policies:
  - {name: credit, algorithm: quota, limit: 10, window: never, status: 402, scope: strict, cost: 6, settle: response.status - 200}
`
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	one, two := newRegistry(t, yaml), newRegistry(t, yaml)
	mustDo(t, one.current.Load().store.Wait(ctx))
	mustDo(t, two.current.Load().store.Wait(ctx))
	awaitRetry := func(want time.Duration) { // Corrections are sent in the background.
		t.Helper()
		for two.current.Load().Explain(plain.request(two)).Verdict.Retry != want {
			mustDo(t, ctx.Err())
			time.Sleep(10 * time.Millisecond)
		}
	}

	running, _ := plain.charge(one)
	if _, v := plain.charge(two); v.Status != 0 || v.Retry != limiter.Soon {
		t.Fatalf("beside a running request, the verdict is %+v", v)
	}
	running.Begin(201, nil)
	running.End(0)
	awaitRetry(0)

	running, _ = plain.charge(one)
	awaitRetry(limiter.Soon)
	running.Settle(mono.Now()) // The estimate becomes its cost.
	awaitRetry(limiter.Never)
	_, v := plain.charge(two)
	expect(t, "status", v.Status, http.StatusPaymentRequired)
}

func TestResetKeepsTheEstimateOfARunningRequestInEveryScope(t *testing.T) {
	redis := startRedis(t)
	for _, scope := range []string{"cluster", "strict"} {
		g := newRegistry(t, oneRoute+redis+`policies:
  - {name: p, dimensions: [ip], algorithm: quota, limit: 10, window: year, scope: `+scope+`, cost: 3, settle: response.status - 200}
`)
		s := g.current.Load()
		if scope == "strict" {
			mustDo(t, s.store.Wait(t.Context()))
		}
		plain.charge(g)
		if _, err := (Reset{Key: "192.0.2.1"}).Apply(s, nil); err != nil {
			t.Fatalf("%s: %v", scope, err)
		}
		expect(t, scope, left(t, g, "p", plain), 7)
	}
}
