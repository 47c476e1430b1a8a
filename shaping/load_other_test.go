//go:build !linux || portable

package shaping

import (
	"errors"
	"math"
	"runtime/debug"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/system"
)

func TestPortableMachine(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	m := NewMachine()
	cpu, memory := m.Read(0)
	if !errors.Is(cpu.Err, errFirst) || !errors.Is(memory.Err, errNoMemoryLimit) {
		t.Fatalf("first reading: %+v, %+v", cpu, memory)
	}
	for used := m.usage; used == m.usage; {
		used, _ = system.CPUTime()
	}
	debug.SetMemoryLimit(1 << 40)
	cpu, memory = m.Read(mono.Time(time.Hour))
	for _, r := range []Reading{cpu, memory} {
		if r.Err != nil || r.Value <= 0 || r.Value >= 1 {
			t.Errorf("second reading: %+v, %+v", cpu, memory)
		}
	}
}
