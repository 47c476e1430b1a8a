package permits

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/shaping"
)

func sampleMessages() []*message {
	class := shaping.Class{Band: low, Weight: 7, Flow: 1 << 63}
	joining, _ := json.Marshal(join{Name: "api", Settings: byTime(adaptive(shaping.Gradient)), Held: 3})
	return []*message{
		{},
		{flags: needsAck | hello, local: []byte(`["sidecar"]`), reports: []report{{
			pool: 1, join: joining, load: []byte(`{"endpoints":0.5}`), returned: 1, running: 2, started: 1,
			arrived: []shaping.Arrival{{Number: 9, Class: class, Wait: 500 * ms}, {Number: 10, Class: class, Begun: true}},
			ended:   []uint64{7, 8},
			flows:   []flowPermits{{class, 2}},
			placed:  []endpointRequests{{1 << 60, 2}},
			samples: []sample{{requests: 1, flow: 9, kind: shaping.Drop, refused: true, latency: ms, age: 2 * ms, inFlight: 3}},
		}, {pool: 2, ends: true}}},
		{flags: needsAck | moves, ack: 1, orders: []order{{
			pool: 1, given: 2, keep: 5, ordered: true, prompt: true, placing: true, elsewhere: []endpointRequests{{6, 4}},
			calls: []uint64{1}, refusals: []refusal{{2, shaping.TooLate}}, summary: []byte(`{"limit":20}`),
		}}},
	}
}

func TestMessagesSurviveTheWire(t *testing.T) {
	for _, want := range sampleMessages() {
		data := want.encode()
		if got, err := decode(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v and %v, want %+v", got, err, want)
		}
		for n := range data {
			if _, err := decode(data[:n]); err == nil {
				t.Errorf("%d of %d bytes were taken for a message", n, len(data))
			}
		}
	}
}

// Gateways of two releases must read each other, so these bytes never change.
func TestWireFormat(t *testing.T) {
	const want = "\x03\x01\x00\x00\x01" + "\x01\x02\x05\x01\x01\x01" + "\x01\x00\x00\x00\x00\x00\x00\x00\x06\x04" + "\x01\x01\x01\x02\x03\x0c" + `{"limit":20}`
	if got := string(sampleMessages()[2].encode()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMemberCannotReturnMoreThanItHolds(t *testing.T) {
	n := NewNode("a")
	n.SetPeers([]Peer{{Name: "b"}})
	link, m := n.Accepted("b"), sampleMessages()[1]
	m.reports[0].returned = 4
	if err := n.Receive(link, m.encode(), 0); err == nil {
		t.Fatal("the report was taken")
	}
	if sends, _ := n.Step(0); len(sends) != 1 || sends[0].Link != link || sends[0].Message != nil {
		t.Errorf("the link is not closed: %v", sends)
	}
}

// FuzzReceive gives a message to a coordinator and to a member. Neither may panic, or give out more than the limit.
func FuzzReceive(f *testing.F) {
	for _, m := range sampleMessages() {
		f.Add(m.encode())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		n := NewNode("b")
		n.Share("api", shaping.NewGate(shaping.GateConfig{}), nil, fixed(20), 0)
		n.SetPeers([]Peer{{Name: "a"}, {Name: "c"}})
		links := []*Link{n.Dialed("a"), n.Accepted("c")}
		for now := mono.Time(0); now < mono.Time(3*time.Second); now = now.Add(tickEvery) {
			given := 0
			sends, _ := n.Step(now)
			for _, s := range sends {
				if m, err := decode(s.Message); err == nil && len(m.orders) > 0 {
					given += m.orders[0].given
				}
			}
			if given > 0 && n.coordinator.ledgers[0].held > n.coordinator.ledgers[0].queue.Limit() && len(n.coordinator.ledgers) == 1 {
				t.Fatalf("%d permits were given beyond the limit", given)
			}
			for _, l := range links {
				if now == 0 {
					_ = n.Receive(l, data, now)
				}
			}
		}
	})
}
