package shaping

import (
	"errors"
	"fmt"
	"time"

	"weir/internal/base/mono"
)

// NewPacer returns a pacer that owes nothing.
//
// Deprecated: Use [NewPacers], and one [Flow] of it.
func NewPacer(c PacerConfig) (*Pacer, error) {
	p := &Pacer{}
	if err := p.Reshape(c, 0); err != nil {
		return nil, err
	}
	return p, nil
}

// Reserve books n bytes, and returns how long after now they may be sent.
//
// Deprecated: Use [Flow.Reserve].
func (p *Pacer) Reserve(n int, now mono.Time) time.Duration {
	_, wait := p.reserve(n, now)
	return wait
}

// Cancel gives back n reserved bytes whose wait is not over. Later reservations go that much earlier.
//
// Deprecated: Use [Turn.Cancel].
func (p *Pacer) Cancel(n int, now mono.Time) {
	p.mu.Lock()
	pos := p.booked + p.given
	p.mu.Unlock()
	p.cancel(pos, n, now)
}

// Chunk returns how many bytes to write at a time when so many connections share the pacer.
//
// Deprecated: Use [Flow.Chunk].
func (p *Pacer) Chunk(connections int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(piece(p.clock.rate, p.burst, connections), maxPiece)
}

// PriorityLevel is a band and its multiplier: 1 is High, 2 Normal, 3 Low.
//
// Deprecated: Set Multipliers in [ShedConfig].
type PriorityLevel struct {
	Level      int
	Multiplier float64
}

// MultipliersOf returns the multipliers by band. A level that is left out is not shed.
//
// Deprecated: Set Multipliers in [ShedConfig].
func MultipliersOf(levels []PriorityLevel) (m [Bands]float64, err error) {
	var errs []error
	var seen [Bands]bool
	for _, l := range levels {
		switch {
		case l.Level == int(Critical):
			errs = append(errs, errors.New("level 0 (critical) is never shed: remove it"))
		case l.Level < 0 || l.Level >= Bands:
			errs = append(errs, fmt.Errorf("level %d: must be 1 (high), 2 (normal) or 3 (low)", l.Level))
		case seen[l.Level]:
			errs = append(errs, fmt.Errorf("level %d is listed twice", l.Level))
		default:
			seen[l.Level] = true
			m[l.Level] = l.Multiplier
		}
	}
	return m, errors.Join(errs...)
}
