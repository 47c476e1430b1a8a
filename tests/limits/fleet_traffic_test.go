package limits

import (
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// TestFleetTraffic measures what gateways send each other: idle, and for 1 and 100 keys whose clients ask for twice their limit at all
// gateways. Part of `make soak-fleet`.
func TestFleetTraffic(t *testing.T) {
	need.Long(t)
	if !harness.InFull {
		need.Target(t, "soak-fleet")
	}
	const long = 12 * time.Second
	for _, n := range []int{3, 5} {
		nw := harness.NewNetwork(t, n)
		f := harness.StartFleet(t, n, nw, fmt.Sprintf(`
policies:
  - {name: one, when: 'user != ""', dimensions: [user],
     algorithm: token_bucket, limit: %d, window: 1s, burst: %d, scope: cluster, sharing: approximate}
  - {name: many, when: 'counted != ""', dimensions: [counted],
     algorithm: token_bucket, limit: 5, window: 1s, burst: 5, scope: cluster, sharing: approximate}
`, harness.FleetRate, harness.FleetBurst))
		many := make([]string, 100)
		for i := range many {
			many[i] = "client-" + strconv.Itoa(i)
		}
		even := make([]float64, n)
		for i := range even {
			even[i] = 1
		}
		for _, c := range []struct {
			keys  int
			drive *drive
		}{
			{0, nil},
			{1, &drive{nodes: f.Nodes, field: "x-user", users: []string{"a"}, rate: spread(2*harness.FleetRate, even...)}},
			{100, &drive{nodes: f.Nodes, field: "x-counted", users: many, rate: spread(2*5*100, even...)}},
		} {
			measure := func() (views []harness.FleetView) {
				for i := range f.Nodes {
					views = append(views, f.View(i))
				}
				return views
			}
			var wg sync.WaitGroup
			if c.drive != nil {
				wg.Go(func() { c.drive.run(t, long+2*time.Second) })
			}
			time.Sleep(time.Second) // the first burst is spent
			begin, before, from := time.Now(), measure(), nw.Traffic()
			time.Sleep(long)
			took, after, to := time.Since(begin).Seconds(), measure(), nw.Traffic()
			wg.Wait()
			per := func(total int) float64 { return float64(total) / float64(n) / took }
			frames, bytes, wire, packets, ip, hot := 0, 0, 0, 0, 0, 0
			for i := range f.Nodes {
				frames += after[i].Sent.Frames - before[i].Sent.Frames
				bytes += after[i].Sent.Bytes - before[i].Sent.Bytes
				wire += after[i].Sent.Wire - before[i].Sent.Wire
				packets += to[i].Packets - from[i].Packets
				ip += to[i].Bytes - from[i].Bytes
				hot = max(hot, after[i].HotKeys)
			}
			harness.Record(t, "Traffic between gateways",
				"gateways | keys at their limit | hot keys reported | frames/s | kB/s of frames | kB/s with encryption and membership | IP packets/s | kB/s of IP packets",
				n, c.keys, hot, fmt.Sprintf("%.0f", per(frames)), harness.KB(per(bytes)), harness.KB(per(wire)), fmt.Sprintf("%.0f", per(packets)), harness.KB(per(ip)))
			if c.keys > hot {
				t.Errorf("%d hot keys of %d", hot, c.keys)
			}
			time.Sleep(3 * time.Second) // all is refilled
		}
		f.Stop()
	}
}
