package shaping

import (
	"errors"
	"fmt"
	"time"

	"weir/internal/mono"
)

// NewPacer returns a pacer that owes nothing.
func NewPacer(c PacerConfig) (*Pacer, error) {
	p := &Pacer{}
	if err := p.Reshape(c, 0); err != nil {
		return nil, err
	}
	return p, nil
}

// Reserve spends n bytes and says how long to wait, counted from now, before they go. An earlier now than that of another call counts as
// that one; so does a wait.
func (p *Pacer) Reserve(n int, now mono.Time) time.Duration {
	_, wait := p.reserve(n, now)
	return wait
}

// Cancel gives back n bytes, of those that Reserve made wait and whose wait is not over. Who asks later goes that much earlier; who
// waits already keeps his time. A Turn of a Flow does better.
func (p *Pacer) Cancel(n int, now mono.Time) {
	p.mu.Lock()
	pos := p.booked + p.given
	p.mu.Unlock()
	p.cancel(pos, n, now)
}

// Chunk is how many bytes to write at a time when so many connections write at once: what goes in about 20 ms in all, so that
// everybody's turn comes soon, but at low rates not less than 2 KiB and at high ones not less than 16; never more than half of Burst or 1 MiB.
func (p *Pacer) Chunk(connections int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(piece(p.clock.rate, p.burst, connections), maxPiece)
}

// PriorityLevel is one of the configuration's: 1 is High, 2 Normal, 3 Low.
type PriorityLevel struct {
	Level      int
	Multiplier float64
}

// MultipliersOf returns the multipliers by band. A level that is left out is not shed.
func MultipliersOf(levels []PriorityLevel) (m [Bands]float64, err error) {
	var errs []error
	seen := [Bands]bool{}
	for _, l := range levels {
		switch {
		case l.Level == int(Critical):
			errs = append(errs, errors.New("level 0 (critical) is never shed: leave it out"))
		case l.Level < 0 || l.Level >= Bands:
			errs = append(errs, fmt.Errorf("level %d: 1 (high), 2 (normal) or 3 (low)", l.Level))
		case seen[l.Level]:
			errs = append(errs, fmt.Errorf("level %d is there twice", l.Level))
		default:
			seen[l.Level], m[l.Level] = true, l.Multiplier
		}
	}
	return m, errors.Join(errs...)
}
