package shaping

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/base/mono"
)

// DegradeLevel names the features to turn off from a given load.
type DegradeLevel struct {
	At       float64 // load, in (0,1]
	Features uint32  // one bit per feature, defined by the caller
}

const (
	degradeAfter = 200 * time.Millisecond // at a level's load before it is on
	restoreAfter = time.Second            // below it before it is off
	restoreBelow = 0.1                    // how far below
)

// ValidateDegrade checks levels. Its errors use the configuration's key names.
func ValidateDegrade(levels []DegradeLevel) error {
	var errs []error
	for i, l := range levels {
		if !(l.At > 0 && l.At <= 1) {
			errs = append(errs, fmt.Errorf("degrade[%d].at is %v: must be above 0 and at most 1", i, l.At))
		} else if i > 0 && l.At <= levels[i-1].At {
			errs = append(errs, fmt.Errorf("degrade[%d].at is %v after %v: list the levels in ascending order", i, l.At, levels[i-1].At))
		}
		if l.Features == 0 {
			errs = append(errs, fmt.Errorf("degrade[%d] disables nothing: specify a feature to disable", i))
		}
	}
	return errors.Join(errs...)
}

// Degrader turns levels on under load, lowest first, and off in reverse order. A level turns on after 200 ms at its load. Each
// turns off after its own second at more than 0.1 below that. Safe for concurrent use.
type Degrader struct {
	active atomic.Uint32 // features of the levels that are on

	mu     sync.Mutex
	levels []DegradeLevel
	above  []mono.Time // by level: since when the load has been at it, mono.Never if it is not
	on     int         // levels that are on: the first so many
	below  mono.Time   // since when the load has been below the highest of these, mono.Never if it is not
	at     mono.Time
}

// DegradeChange says how many levels were on before and after a tick.
type DegradeChange struct{ From, To int }

// NewDegrader returns a Degrader with all levels off.
func NewDegrader(levels []DegradeLevel) (*Degrader, error) {
	d := &Degrader{}
	return d, d.Reshape(levels)
}

// Reshape replaces the levels, or changes nothing on error. Levels up to the highest active threshold stay on.
func (d *Degrader) Reshape(levels []DegradeLevel) error {
	if err := ValidateDegrade(levels); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	reached := 0.0
	if d.on > 0 {
		reached = d.levels[d.on-1].At
	}
	d.levels = append([]DegradeLevel(nil), levels...)
	d.above = make([]mono.Time, len(levels))
	d.on = 0
	for d.on < len(levels) && levels[d.on].At <= reached {
		d.on++
	}
	d.forgetLocked()
	d.publishLocked()
	return nil
}

// Tick records the load and returns the change. Call it every 100 ms. A gap of over a second restarts all timers.
func (d *Degrader) Tick(now mono.Time, load float64) DegradeChange {
	d.mu.Lock()
	defer d.mu.Unlock()
	if gap := now.Sub(d.at); gap > time.Second || gap < 0 {
		d.forgetLocked()
	}
	d.at = now
	c := DegradeChange{From: d.on}
	for i, l := range d.levels {
		switch {
		case !(load >= l.At):
			d.above[i] = mono.Never
		case d.above[i] == mono.Never:
			d.above[i] = now
		case i == d.on && now.Sub(d.above[i]) >= degradeAfter:
			d.on++
			d.below = mono.Never
		}
	}
	if d.on > 0 && c.From == d.on {
		// Turn the highest level off if the load has been low for long enough.
		switch {
		case load >= d.levels[d.on-1].At-restoreBelow:
			d.below = mono.Never
		case d.below == mono.Never:
			d.below = now
		case now.Sub(d.below) >= restoreAfter:
			d.on--
			d.below = now
			if d.on > 0 && load >= d.levels[d.on-1].At-restoreBelow {
				d.below = mono.Never
			}
		}
	}
	c.To = d.on
	d.publishLocked()
	return c
}

func (d *Degrader) forgetLocked() {
	d.below = mono.Never
	for i := range d.above {
		d.above[i] = mono.Never
	}
}

func (d *Degrader) publishLocked() {
	features := uint32(0)
	for _, l := range d.levels[:d.on] {
		features |= l.Features
	}
	d.active.Store(features)
}

// Active returns the features that are turned off now, with one atomic load.
func (d *Degrader) Active() uint32 { return d.active.Load() }
