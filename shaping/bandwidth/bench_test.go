package bandwidth

import "testing"

func BenchmarkStepWith10000Flows(b *testing.B) {
	n, r := newNode(small)
	for key := range uint64(10_000) {
		r.Hold(key, 0).Reserve(1000, 0)
	}
	for i := 1; b.Loop(); i++ {
		n.Step("a", ms(100*i))
	}
}

func BenchmarkStepWith30000IdleFlows(b *testing.B) {
	n, r := newNode(small)
	for key := range uint64(30_000) {
		r.Hold(key, 0).Release(0)
	}
	n.Step("a", ms(2000))
	for b.Loop() {
		r.stepped = ms(2000) // time stands still, so that the flows don't expire
		n.Step("a", ms(2100))
	}
}
