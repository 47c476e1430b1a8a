package load

import (
	"testing"

	"weir/shaping"
)

func TestBottleneckIsASignalThatShowsAsFull(t *testing.T) {
	for own, want := range map[float64]string{1.2: "queue_delay", 0.2: "peers"} {
		node := shaping.Load{Known: true, Level: 0.03, Worst: shaping.Peers}
		node.Parts[shaping.Peers] = shaping.Part{On: true, Known: true, Load: 0.03}
		pool := shaping.Load{Known: true, Level: 1.5, Own: own, Worst: shaping.Peers}
		pool.Parts[shaping.QueueDelay] = shaping.Part{On: true, Known: true, Load: own}
		pool.Parts[shaping.Peers] = shaping.Part{On: true, Known: true, Load: 1.5}
		v := View{Level: 1.5, Signals: map[string]SignalView{}}
		v.add(node, wholeNode)
		v.add(pool, "db")
		if v.Worst != want || v.Signals[want].Load < 1 {
			t.Errorf("with an own load of %v, the bottleneck is %s at %v; want %s, and full", own, v.Worst, v.Signals[v.Worst].Load, want)
		}
	}
}
