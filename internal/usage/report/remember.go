package report

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/cluster/rpc"
)

// merge adds notes to the roster, and returns a copy of it.
func (r *Reader) merge(notes map[string]service) roster {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, s := range notes {
		r.roster.note(name, s)
	}
	if self := r.roster.Gateways[r.local.Name]; self.retired() && !r.retiring { // a copy of its data_dir claims to replace it
		r.roster.note(r.local.Name, service{Started: self.Retired})
	}
	maps.DeleteFunc(r.roster.Gateways, func(_ string, s service) bool { return time.Since(s.Last) > rosterKeep })
	copied := r.roster
	copied.Gateways = maps.Clone(copied.Gateways)
	return copied
}

// exchange notes that the others are running, and compares rosters with them.
func (r *Reader) exchange(ctx context.Context, others []string) {
	now := time.Now().UTC()
	seen := map[string]service{r.local.Name: {Last: now}}
	for _, name := range others {
		seen[name] = service{First: now, Last: now}
	}
	ours := r.merge(seen).Gateways
	each(ctx, statusTimeout, others, func(ctx context.Context, _ int, name string) {
		if theirs, err := rpc.Call(ctx, r.peers, rosterMethod, name, ours); err == nil {
			r.merge(theirs)
		}
	})
}

// noteDrops records the time that newly dropped records may be from, and returns how many were dropped in all.
func (r *Reader) noteDrops() uint64 {
	st, now := r.local.Stats(), time.Now().UTC()
	r.mu.Lock()
	defer r.mu.Unlock()
	if st.Dropped > r.dropped && r.roster.Proven.IsZero() {
		from := earlier(r.oldest, now.Add(-st.Lag)).Add(-time.Minute).Truncate(time.Hour)
		r.roster.note(r.local.Name, service{Dropped: map[int64]time.Time{from.Unix(): now}})
		r.dropped = st.Dropped
	}
	r.oldest = now.Add(-st.Lag)
	return r.dropped
}

// noteProof records that the Proof, if there is one, knows every run of this data directory.
func (r *Reader) noteProof(now time.Time) {
	if r.local.Proof == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roster.Proven = earlier(r.roster.Proven, now)
	r.roster.note(r.local.Name, service{Proven: r.roster.Created})
}

func (r *Reader) noteBooks(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roster.noteBooks(id, time.Now().UTC())
}

func (r *Reader) noteFile() {
	switch {
	case r.local.HasFile == nil:
	case r.local.HasFile():
		r.noteBooks(ownBooks)
	default:
		r.noteBooks("")
	}
}

func (r *Reader) notePayers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roster.notePayers(r.local.Schema().Probe(), time.Now().UTC())
}

// Run keeps the roster up to date until ctx ends.
func (r *Reader) Run(ctx context.Context, log *slog.Logger) {
	defer r.save(log)
	var known []string
	var due time.Time
	var saved uint64
	for tick := backoff.Tick(time.Second); ctx.Err() == nil; {
		others := r.others()
		dropped := r.noteDrops()
		changed := r.changed.Swap(false) || dropped != saved || !slices.Equal(others, known)
		if changed || !time.Now().Before(due) {
			known = others
			saved = dropped
			due = time.Now().Add(rosterEvery)
			if r.local.SharedID != nil {
				r.status(ctx) // notes how far delivery has come
			}
			r.exchange(ctx, others)
			r.save(log)
		}
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

func (r *Reader) save(log *slog.Logger) {
	r.noteDrops()
	r.noteFile()
	r.notePayers()
	if current := r.merge(nil); r.local.Dir != "" && r.damage == nil {
		if err := current.save(r.local.Dir); err != nil {
			log.Warn("the list of gateways for usage reports was not saved", "error", err)
		}
	}
}

// Retire tells the other gateways not to miss this one, if shared books have all its usage. Call it after the last delivery.
func (r *Reader) Retire(ctx context.Context) {
	if r.local.SharedID != nil && len(r.others()) > 0 && r.local.Stats().Pending == 0 {
		r.noteDrops()
		r.mu.Lock()
		r.retiring = true
		r.mu.Unlock()
		r.merge(map[string]service{r.local.Name: {Retired: time.Now().UTC()}})
		r.exchange(ctx, r.others())
	}
}
