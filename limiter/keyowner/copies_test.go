package keyowner_test

import (
	"testing"
	"time"
)

// The streams take seconds for these keys. Meanwhile, new and known clients each send more than their limit.
func TestLargeHandOverHoldsUpNoRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("the scenarios are slow, and run on one goroutine")
	}
	for name, change := range map[string]func(*fleet){
		"a stop":             func(f *fleet) { f.gateways[2].leave(0) },
		"two stops":          func(f *fleet) { f.gateways[2].leave(0); f.gateways[3].leave(300 * time.Millisecond) },
		"two starts":         func(f *fleet) { f.add(); f.after(300*time.Millisecond, func() { f.add() }) },
		"a start and a stop": func(f *fleet) { f.add(); f.gateways[2].leave(0) },
	} {
		t.Run(name, func(t *testing.T) {
			const keys, clients, limit = 60_000, 300, 10
			f := newFleet(t, 1, 4, bucket(limit, 240*time.Hour))
			for i := range keys {
				f.gateways[i%4].send(&request{key: keyOf(i), units: 1})
				f.run(10 * time.Microsecond)
			}
			f.run(time.Second)

			f.perByte = 3 * time.Microsecond
			change(f)
			var sent [clients][]*request
			for range limit + 2 {
				for i := range sent {
					sent[i] = append(sent[i], f.gateways[i%2].send(&request{key: keyOf(keys - clients/2 + i), units: 1}))
					f.run(time.Millisecond)
				}
			}
			f.run(2 * time.Second)
			for i, requests := range sent {
				if got, want := countPassed(requests), limit-1+2*i/clients; got != want {
					t.Errorf("client %d got %d requests, want %d", i, got, want)
				}
			}
			for i := 0; i < keys-clients; i += 97 {
				if left := f.gateways[0].look(0, keyOf(i)).Left; left != limit-1 {
					t.Fatalf("key %d has %d left after 1 of %d", i, left, limit)
				}
			}
			for _, g := range f.gateways {
				if late := g.node.Stats().TimedOut; late > 0 || g.draining != g.stopped || !isClosed(g.joined) {
					t.Errorf("%s has made %d late decisions; stopped: %v; joined: %v", g.name, late, g.stopped, isClosed(g.joined))
				}
			}
		})
	}
}

func countPassed(requests []*request) (n int) {
	for _, r := range requests {
		if r.OK {
			n++
		}
	}
	return n
}

func TestStopWithLittleTimeSkipsTheCopy(t *testing.T) {
	const keys = 60_000
	f := newFleet(t, 1, 2, bucket(10, 240*time.Hour))
	stays, leaves := f.gateways[0], f.gateways[1]
	for i := range keys {
		leaves.send(&request{key: keyOf(i), units: 1})
		f.run(10 * time.Microsecond)
	}
	leaves.do(func() { leaves.left = leaves.node.LeaveWithin(100*time.Millisecond, leaves.clock()) })
	if f.run(50 * time.Millisecond); !leaves.stopped {
		t.Error("the gateway has not left after half of its time")
	}
	for i := 0; i < keys; i += 997 {
		if left := stays.look(0, keyOf(i)).Left; left != 9 {
			t.Fatalf("key %d has %d left after 1 of 10", i, left)
		}
	}
}
