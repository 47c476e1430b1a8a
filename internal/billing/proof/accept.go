package proof

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"weir/internal/usage/report"
)

// UnknownGapError says that the last audit found no gap with that ID.
type UnknownGapError string

func (id UnknownGapError) Error() string {
	return fmt.Sprintf("there is no gap %.40q: run weir usage gaps to list them", string(id))
}

// Accept closes gaps of the last audit for the whole fleet, and returns them. One that is accepted already keeps its note.
func (k *Keeper) Accept(ctx context.Context, ids []string, by, note string) ([]report.Gap, error) {
	last := k.last.Load().gaps
	now := time.Now().UTC()
	news := entries{}
	var accepted []report.Gap
	for _, id := range ids {
		g, found := find(last, id)
		if !found {
			return nil, UnknownGapError(id)
		}
		if g.Accepted == nil {
			k.accept(&g, report.Acceptance{By: by, At: now, Note: note}, news)
		}
		accepted = append(accepted, g.Gap)
	}
	if err := k.recordNow(ctx, news); err != nil {
		return nil, fmt.Errorf("cannot save the accepted gaps, so they stay accepted only until this gateway stops: %w", err)
	}
	return accepted, nil
}

// accept closes a gap, and adds the entry that records it to news.
func (k *Keeper) accept(g *gap, a report.Acceptance, news entries) {
	g.Accepted = &a
	g.Fix = ""
	key := acceptedPrefix + g.ID
	version := max(a.At.UnixNano(), k.ledger.pick(key)[key].Version+1)
	news[key] = entry{Version: version, Accepted: &acceptance{Gap: g.Gap, Extent: g.extent}}
}

// find returns the gap with an ID. If only its earlier part is accepted, it returns the whole gap, which is open.
func find(gaps []gap, id string) (whole gap, found bool) {
	for _, g := range gaps {
		if g.ID != id || id == "" {
			continue
		}
		if found {
			g.From = whole.From
			g.describe()
		}
		whole = g
		found = true
	}
	return whole, found
}

func (k *Keeper) recordNow(ctx context.Context, news entries) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return k.record(ctx, news, func(d *disk) error { return d.saveLedger(true) })
}

// Adopt takes in the ledger of a data directory whose usage was imported. No run goes on there.
func (k *Keeper) Adopt(ctx context.Context, dataDir string) error {
	dir := filepath.Join(dataDir, dirName)
	stored, err := readLedger(dir)
	if err != nil {
		return err
	}
	found, err := findRuns(dir, k.name, report.LastName(dataDir))
	if err != nil {
		return err
	}
	theirs := newLedger()
	theirs.merge(stored.Entries)
	for _, f := range found {
		r := f.entry.Run
		theirs.merge(entries{
			f.name:                 f.entry,
			importedPrefix + r.Dir: {Version: f.entry.Version, EndedBy: r.Seen.Add(lastWordWithin), Into: k.name},
		})
		if !r.Ended {
			theirs.merge(entries{endedPrefix + f.name: {Version: f.entry.Version, EndedBy: r.Seen.Add(lastWordWithin)}})
		}
	}
	news := theirs.all()
	delete(news, k.name)
	if err := k.learn(ctx); err != nil {
		return err
	}
	return k.recordNow(ctx, news)
}
