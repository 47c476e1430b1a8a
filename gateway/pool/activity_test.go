package pool

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"weir/internal/base/mono"
	"weir/shaping"
)

// ticker ticks a rig four times a second, as the gateway does, on a clock of its own.
type ticker struct {
	*rig
	now mono.Time
}

func (k *ticker) pass(d time.Duration) {
	for end := k.now.Add(d); k.now < end; {
		k.now = k.now.Add(250 * ms)
		k.Tick(k.now)
	}
}

func (k *ticker) isIdle() bool { return len(k.current.Load().QueuesUsedSince(mono.Never)) == 0 }

// begin starts a request that holds a permit and a lease.
func (k *ticker) begin(t *testing.T) *Visit {
	t.Helper()
	v := k.visit()
	if v.Enter(v.Pool, true).Refuses() || v.TakeSeat().Refuses() {
		t.Fatal("no permit")
	}
	if _, refusal := v.Lease(false); refusal.Refuses() {
		t.Fatal(refusal)
	}
	return v
}

func TestAPoolIsIdleOnlyWithoutRequests(t *testing.T) {
	k := &ticker{newRig(t, poolYAML("", "127.0.0.1:1")), mono.Now()}
	want := func(when string, isIdle bool) {
		t.Helper()
		if got := k.isIdle(); got != isIdle {
			t.Fatalf("%s: idle is %v, want %v", when, got, isIdle)
		}
	}
	k.pass(3 * time.Second)
	want("without requests", true)
	v := k.begin(t)
	want("before the next tick", false)
	k.pass(time.Minute)
	want("while a request hangs", false)
	v.Leave(mono.Now())
	beforeEnd := k.now
	k.pass(3 * time.Second)
	want("after the request", true)
	if got := k.current.Load().QueuesUsedSince(beforeEnd); len(got) != 1 {
		t.Errorf("a reader that last looked during the request gets %d queues, want 1", len(got))
	}
	k.visit().CountShed(k.now)
	want("after a shed request", false)
	k.pass(3 * time.Second)
	reload(t, k.rig, poolYAML("", "127.0.0.1:1"))
	want("after a reload", false)
}

func TestIdlenessLeavesTheDemandUnchanged(t *testing.T) {
	seconds := rapid.SliceOfN(rapid.IntRange(0, 25), 1, 8)
	for seed := range 20 {
		synctest.Test(t, func(t *testing.T) {
			resting := &ticker{newRig(t, poolYAML("", "127.0.0.1:1")), mono.Now()}
			awake := &ticker{newRig(t, poolYAML("", "127.0.0.1:1")), mono.Now()}
			pass := func(seconds int) {
				for range 4 * seconds {
					awake.pool.activity.mark()
					awake.pass(250 * ms)
					resting.pass(250 * ms)
					if got, want := resting.pool.demand.permits.Load(), awake.pool.demand.permits.Load(); got != want {
						t.Fatalf("seed %d: the demand is %v, want %v", seed, resting.pool.demandStats(), awake.pool.demandStats())
					}
				}
			}
			for _, pause := range seconds.Example(seed) {
				pass(pause)
				visits := []*Visit{resting.begin(t), awake.begin(t)}
				pass(pause % 4)
				for _, v := range visits {
					v.Pool.demand.noteBody(time.Second)
					v.Report(Result{Status: 200, Sent: true}, response("", ""))
					v.Leave(mono.Now())
				}
			}
			pass(15)
			if resting.pool.demand.meter != awake.pool.demand.meter {
				t.Errorf("seed %d: the meter is %+v, want %+v", seed, resting.pool.demand.meter, awake.pool.demand.meter)
			}
		})
	}
}

func TestAnIdlePoolClosesItsConnectionsInTime(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	k := &ticker{newRig(t, poolYAML("    connections: {idle_timeout: 20s}\n", l.Addr().String())), mono.Now()}
	v := k.begin(t)
	conns := v.lease.Endpoint().Value.(*endpoint).conns
	c, err := conns.Get(k.now, true, false)
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	server.Write([]byte("HTTP/1.1 204 No Content\r\n\r\n"))
	if _, err := c.ReadHead(); err != nil {
		t.Fatal(err)
	}
	c.ReleaseAt(true, k.now)
	v.Leave(k.now)
	k.pass(20 * time.Second)
	if !k.isIdle() || conns.Idle() != 1 {
		t.Errorf("at the timeout, idle is %v with %d connections, want true with 1", k.isIdle(), conns.Idle())
	}
	k.pass(250 * ms)
	if conns.Idle() != 0 {
		t.Error("the connection is still open after its timeout")
	}
}

func TestSamplerSeesARequestToAnIdlePool(t *testing.T) {
	k := &ticker{newRig(t, poolYAML("", "127.0.0.1:1")), mono.Now()}
	var sampler Sampler
	for want := range uint64(3) {
		for range 6 {
			k.pass(5 * time.Second)
			if got := sampler.Views(k.current.Load(), k.now)[0].Endpoints[0].Requests; got != want {
				t.Fatalf("the sample has %d requests, want %d", got, want)
			}
		}
		if n := testing.AllocsPerRun(1, func() { sampler.Views(k.current.Load(), k.now) }); n != 0 {
			t.Errorf("the sample of an idle pool takes %v allocations, want 0", n)
		}
		k.begin(t).Leave(k.now)
	}
}

func TestSamplerLetsTheCrowdOfAnIdlePoolFade(t *testing.T) {
	k := &ticker{newRig(t, poolYAML("", "127.0.0.1:1")), mono.Now()}
	k.pool.crowd.refused.Count(shaping.Class{Flow: 1}, k.now, func() []byte { return []byte("acme") })
	var sampler Sampler
	for _, wantTenants := range []int{1, 1, 0, 0} {
		k.pass(4 * time.Second)
		if got := sampler.Views(k.current.Load(), k.now)[0].Queue.Crowd.Tenants; len(got) != wantTenants {
			t.Fatalf("the crowd is %v, want %d tenants", got, wantTenants)
		}
	}
}
