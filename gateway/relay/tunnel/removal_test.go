package tunnel

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/pool"
	"weir/internal/base/mono"
)

// fakeSocket records when it is told to leave.
type fakeSocket struct{ leftAt atomic.Int64 }

func (s *fakeSocket) leaveBy(at mono.Time, _ Ending) { s.leftAt.Store(int64(at)) }

func at(address string) Place { return Place{Server: pool.Server{Address: address}} }

func TestRemovalIsSpread(t *testing.T) {
	for timeout, step := range map[time.Duration]time.Duration{time.Hour: 5 * time.Second, 4 * time.Second: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var r Registry
			sockets := make([]fakeSocket, 4)
			for i := range sockets {
				r.add(tunnels, &sockets[i], at("gone"))
			}
			began := mono.Now()
			r.FollowServers(new(pool.Servers), timeout)
			time.Sleep(step / 2)
			r.FollowServers(new(pool.Servers), timeout) // A further reload delays nothing.
			time.Sleep(time.Minute)
			var got []time.Duration
			for i := range sockets {
				got = append(got, mono.Time(sockets[i].leftAt.Load()).Sub(began))
			}
			slices.Sort(got)
			if want := []time.Duration{0, step, 2 * step, 3 * step}; !slices.Equal(got, want) {
				t.Errorf("with a timeout of %v the sockets left after %v, want %v", timeout, got, want)
			}
		})
	}
}

func TestCallsAtARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry
		busy, _ := startCall(&r, at("gone"), alwaysBusy, false)
		bounded, _ := startCall(&r, at("gone"), 0, true)
		r.FollowServers(new(pool.Servers), 30*time.Second)
		late, _ := startCall(&r, at("gone"), 0, false)
		busy.expect(t, "removed at 30s", "abort at 35s")
		late.expect(t, "removed at 20s", "abort at 25s")
		bounded.expect(t)
	})
}

func TestCloseStreamsOfOneServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Registry{callTimeout: time.Minute}
		drained, watch := startCall(&r, at("a"), 0, false)
		other, _ := startCall(&r, at("b"), 0, false)
		if n := r.CloseStreams(func(s pool.Server) bool { return s.Address == "a" }); n != 1 {
			t.Errorf("it closes %d streams, want 1", n)
		}
		drained.expect(t, "drained at 5s", "abort at 10s")
		other.expect(t)
		watch.End()
		if counts := r.CountByServer(); len(counts) != 1 || counts[at("b").Server] != 1 || len(r.dismissed) != 0 {
			t.Errorf("%v are open and %d dismissed, want one stream to b", counts, len(r.dismissed))
		}
	})
}
