package alerts

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// mirrorRetry is the time between two attempts to hand silences to a receiver.
const mirrorRetry = 5 * time.Second

// mirror is what a receiver that keeps its own silences was told about the fleet's.
type mirror struct {
	silences []Silence // as of the last attempt
	at       time.Time
	err      error
	wantedAt time.Time // when there last were any
}

// active returns the silences that have not ended, each once and sorted by ID.
func active(silences []Silence, now time.Time) []Silence {
	silences = slices.DeleteFunc(slices.Clone(silences), func(s Silence) bool { return !now.Before(s.Until) })
	slices.SortFunc(silences, func(a, b Silence) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(silences, sameSilence)
}

func sameSilence(a, b Silence) bool { return a.ID == b.ID }

// due reports whether the receiver must be told. One that never had a silence is not called.
func (m *mirror) due(silences []Silence, refresh time.Duration) bool {
	if m.err != nil {
		return time.Since(m.at) >= mirrorRetry
	}
	return !slices.EqualFunc(m.silences, silences, sameSilence) || len(silences) > 0 && time.Since(m.at) >= refresh
}

// mirrorSilences hands the fleet's silences to a receiver that takes them. A failure holds up no alert.
func (n *Notifier) mirrorSilences(w *worker) {
	n.mu.Lock()
	tell := w.Silence
	silences := n.fleetSilences
	due := tell != nil && n.sendingLocked() && !n.closing && w.mirror.due(silences, w.Refresh)
	n.mu.Unlock()
	if !due {
		return
	}
	err := tell(n.ctx, silences)
	if err != nil {
		err = fmt.Errorf("cannot forward silences: %w", err)
		w.status.Warn("cannot forward silences to an alert receiver", "error", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	m := &w.mirror
	m.silences = silences
	m.at = time.Now()
	m.err = err
	if len(silences) > 0 {
		m.wantedAt = m.at
	} else if m.at.Sub(m.wantedAt) > SilenceLease { // its copies have ended by themselves
		m.err = nil
	}
}
