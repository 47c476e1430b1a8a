package limits

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// gossipPolicy is harness.FleetPolicy for gateways that never wait for each other.
var gossipPolicy = strings.Replace(harness.FleetPolicy, "scope: cluster", "scope: cluster, sharing: approximate", 1)

// movingSpot gives nine tenths of a load to one of three nodes, another one each second.
func movingSpot(total float64) func(int, time.Duration) float64 {
	return func(node int, at time.Duration) float64 {
		if int(at.Seconds())%3 == node {
			return 0.9 * total
		}
		return 0.05 * total
	}
}

const accuracyColumns = "demand | offered | admitted | single bucket | error | peak excess | peak excess at response time | reported bound | reported excess"

// fleetDemands are how clients spread what they ask of three gateways.
var fleetDemands = []struct {
	name string
	rate func(int, time.Duration) float64
}{
	{"balanced, 2 × the limit", spread(2*harness.FleetRate, 1, 1, 1)},
	{"90 / 5 / 5, 2 × the limit", spread(2*harness.FleetRate, 90, 5, 5)},
	{"90 % to a different gateway each second, 2 × the limit", movingSpot(2 * harness.FleetRate)},
	{"balanced, 95 % of the limit", spread(0.95*harness.FleetRate, 1, 1, 1)},
	{"90 / 5 / 5, 95 % of the limit", spread(0.95*harness.FleetRate, 90, 5, 5)},
}

// TestFleetAccuracy has clients with one limit at three gateways: what they are given in the long run is what one gateway alone would
// give, within 0.1 % and a unit, however the demand is spread.
func TestFleetAccuracy(t *testing.T) {
	need.Long(t)
	t.Run("exact", func(t *testing.T) { measureAccuracy(t, "Three connected gateways", harness.FleetPolicy) })
	t.Run("approximate", func(t *testing.T) { measureAccuracy(t, "Three connected gateways that never wait", gossipPolicy) })
}

func measureAccuracy(t *testing.T, table, policy string) {
	twice(t, func() (problems []string, stall time.Duration) {
		f := harness.StartFleet(t, 3, nil, policy)
		drives := make([]*drive, len(fleetDemands))
		var wg sync.WaitGroup
		for i, l := range fleetDemands {
			drives[i] = &drive{nodes: f.Nodes, field: "x-user", users: []string{"user-" + strconv.Itoa(i)}, rate: l.rate}
			wg.Go(func() { drives[i].run(t, harness.Lasting(20*time.Second, 30*time.Second)) })
		}
		wg.Wait()
		bound, seen := f.Excess("shared")
		answers := 0
		for i, d := range drives {
			o := d.tally(harness.FleetBurst, harness.FleetRate)
			stall = max(stall, d.stall)
			answers += o.admitted + o.refused
			harness.Record(t, table, accuracyColumns, fleetDemands[i].name, o.offered, o.admitted, o.ideal, harness.Percent(o.err()),
				fmt.Sprintf("%+.1f", o.over), fmt.Sprintf("%+.1f", o.apparent), bound, seen)
			if o.faults > 0 {
				problems = append(problems, fmt.Sprintf("%s: %d requests without an answer", fleetDemands[i].name, o.faults))
			}
			if diff := float64(o.admitted - o.ideal); math.Abs(diff) > 0.001*float64(o.ideal)+1 {
				problems = append(problems, fmt.Sprintf("%s: %d admitted, one bucket admits %d: %s", fleetDemands[i].name, o.admitted, o.ideal, harness.Percent(o.err())))
			}
			if o.over > bound {
				problems = append(problems, fmt.Sprintf("%s: %.1f over the envelope, the bound is %.1f", fleetDemands[i].name, o.over, bound))
			}
		}
		if n := f.Decided("shared", "allowed") + f.Decided("shared", "refused"); n != answers {
			t.Errorf("the gateways count %d decisions, the clients %d answers", n, answers)
		}
		f.Stop()
		return problems, stall
	})
}

// twice runs a measurement, and once more if it fails on a machine that was too busy to measure: one that kept a sender from sending for as
// long as it takes a gateway to hold another for silent.
func twice(t *testing.T, measure func() (problems []string, stall time.Duration)) {
	t.Helper()
	for try := range 2 {
		problems, stall := measure()
		t.Logf("a sender was kept from sending for %v at most", stall.Round(time.Millisecond))
		if len(problems) > 0 && try == 0 && stall > 150*time.Millisecond {
			need.Repeat(t, strings.Join(problems, "; "))
			continue
		}
		for _, p := range problems {
			harness.Record(t, "Failed assertions", "test | failure", t.Name(), p)
			t.Error(p)
		}
		return
	}
}
