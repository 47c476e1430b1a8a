package pace

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	perFlow   = "scope: cluster, download: 1MiB"
	withTotal = "scope: cluster, download: 6MiB, total_download: 6MiB, guarantee: 1MiB"
)

// situations must hold in a fleet of any size.
var situations = []struct {
	name, rule string
	test       func(w *world)
}{
	{"one connection here and seven elsewhere", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}})
		for i := range 7 {
			w.start(client{tenant: "a", at: []int{len(w.gateways) - 1 - i%2%len(w.gateways)}})
		}
		w.expect(2*time.Second, rates{"a": mib})
	}},
	{"low rate", "scope: cluster, download: 64KiB", func(w *world) {
		w.everywhere("a")
		w.expect(5*time.Second, rates{"a": 64 * kib})
	}},
	{"high rate", "scope: cluster, download: 100MiB", func(w *world) {
		w.everywhere("a")
		w.expect(2*time.Second, rates{"a": 100 * mib})
	}},
	{"a flow spreads", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}})
		w.expect(2*time.Second, rates{"a": mib})
		w.everywhere("a")
		w.expect(2*time.Second, rates{"a": mib})
	}},
	{"a flow moves", perFlow, func(w *world) {
		for i := range 3 {
			stop := w.start(client{tenant: "a", at: []int{i % len(w.gateways)}})
			w.expect(time.Second, rates{"a": mib})
			stop()
		}
	}},
	{"short files in turn", perFlow, func(w *world) {
		for _, size := range []int{10 * kib, 100 * kib, 500 * kib} {
			w.start(client{tenant: fmt.Sprint(size), at: w.all(), size: size, pause: time.Millisecond})
		}
		w.expect(5*time.Second, rates{"10240": mib, "102400": mib, "512000": mib})
	}},
	{"slow reader", perFlow, func(w *world) {
		w.start(client{tenant: "a", at: []int{0}, speed: 100 * kib})
		w.start(client{tenant: "a", at: []int{len(w.gateways) - 1}})
		w.expect(3*time.Second, rates{"a": mib})
	}},
	{"total, one flow everywhere and one at one gateway", withTotal, func(w *world) {
		w.everywhere("a")
		stop := w.start(client{tenant: "b", at: []int{0}})
		w.expect(2*time.Second, rates{"a": 3 * mib, "b": 3 * mib, "": 6 * mib})
		stop()
		w.expect(2*time.Second, rates{"a": 6 * mib})
	}},
	{"total, the guarantee", withTotal, func(w *world) {
		for i := range 5 {
			w.everywhere(fmt.Sprint(i))
		}
		w.expect(2*time.Second, rates{"": 6 * mib})
		w.start(client{tenant: "b", at: []int{0}})
		w.expect(2*time.Second, rates{"0": mib, "b": mib, "": 6 * mib})
	}},
	{"total, short files and a slow reader", withTotal, func(w *world) {
		w.start(client{tenant: "long", at: []int{0}})
		w.start(client{tenant: "short", at: w.all(), size: 200 * kib})
		w.start(client{tenant: "slow", at: []int{len(w.gateways) - 1}, speed: mib})
		w.expect(5*time.Second, rates{"long": 2.5 * mib, "short": 2.5 * mib, "slow": mib, "": 6 * mib})
	}},
	{"total, a new key for each file", withTotal, func(w *world) {
		for i := range 100 {
			w.start(client{tenant: "many", at: []int{i * i % len(w.gateways)}, size: 4 * kib, pause: time.Millisecond, fresh: true})
		}
		w.expect(3*time.Second, rates{"": 6 * mib})
	}},
	{"total, a heavy flow beside thousands of light ones", withTotal, func(w *world) {
		for i := range 2048 {
			w.running.Go(func() {
				time.Sleep(w.upTo(time.Second))
				w.start(client{tenant: fmt.Sprint(i), at: []int{i % len(w.gateways)}, size: kib, pause: time.Second})
			})
		}
		w.everywhere("a")
		w.expect(3*time.Second, rates{"a": 4 * mib, "": 6 * mib})
	}},
	{"total, thousands of flows that want more", "scope: cluster, download: 1MiB, total_download: 30MiB", func(w *world) {
		for i := range 2999 {
			w.start(client{tenant: fmt.Sprint(i), at: []int{i * i % len(w.gateways)}})
		}
		for i := range min(3, len(w.gateways)) {
			w.start(client{tenant: "spread", at: []int{i}})
		}
		w.expect(2*time.Second, rates{"": 30 * mib})
		w.expect(8*time.Second, rates{"0": 30 * mib / 3000, "1": 30 * mib / 3000, "spread": 30 * mib / 3000, "": 30 * mib})
	}},
}

func runSituations(t *testing.T, seed uint64, gateways int, loss float64) {
	for _, s := range situations {
		t.Run(fmt.Sprintf("%s/gateways=%d,loss=%v,seed=%d", s.name, gateways, loss, seed), func(t *testing.T) {
			simulate(t, seed, gateways, s.rule, func(w *world) {
				w.lose(loss)
				s.test(w)
			})
		})
	}
}

func TestSharedRates(t *testing.T) {
	for _, s := range situations {
		if !strings.Contains(s.name, "thousands") {
			t.Run(s.name, func(t *testing.T) { simulate(t, 1, 3, s.rule, s.test) })
		}
	}
}

func TestSharedRatesSimulation(t *testing.T) {
	runSituations(t, 1, 3, 0)
}
