package shaping

import (
	"math"
	"testing"
	"time"

	"weir/internal/mono"
)

func TestMixEvensOutFlowsAndKeepsASlowdown(t *testing.T) {
	var m mix
	for range 100 {
		for range 9 {
			m.even(1, 100*time.Millisecond, 0)
		}
		m.even(2, 1100*time.Millisecond, 0)
	}
	for _, c := range []struct {
		flow          uint64
		latency, want time.Duration
	}{
		{1, 100 * time.Millisecond, 200 * time.Millisecond},
		{2, 1100 * time.Millisecond, 200 * time.Millisecond},
		{1, 150 * time.Millisecond, 300 * time.Millisecond},
		{2, 1650 * time.Millisecond, 300 * time.Millisecond},
	} {
		if got := m.even(c.flow, c.latency, 0); math.Abs(float64(got)/float64(c.want)-1) > 0.01 {
			t.Errorf("%v of flow %d counts as %v, want %v", c.latency, c.flow, got, c.want)
		}
	}
}

func TestMixLeavesALoneFlowAlone(t *testing.T) {
	var m mix
	for i := range 3 * mixAnswers {
		latency := time.Duration(1 + i*i)
		if got := m.even(7, latency, mono.Time(time.Duration(i)*time.Second)); got != latency {
			t.Fatalf("%v counts as %v", latency, got)
		}
	}
}
