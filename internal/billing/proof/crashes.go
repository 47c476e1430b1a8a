package proof

import (
	"context"
	"slices"
	"time"

	"weir/internal/usage/report"
)

const (
	// acceptedBySetting stands in place of an operator's name.
	acceptedBySetting = "usage.accept_crashes"
	// lastRecords is how many records a run may have counted, but not yet journaled, when it crashes.
	lastRecords = 4
)

// crash describes a gap that only the end of a process has caused. The zero value means that the gap may have another cause.
type crash struct {
	length time.Duration // the most time that the run can have served after its last count
	note   string
}

// noteDeath records that a run has ended without its final count, and what its files prove about that.
func (d *disk) noteDeath(f foundRun, now time.Time) {
	found := entry{Version: now.UnixNano(), EndedBy: now}
	news := entries{endedPrefix + f.name: found}
	if !f.copied && f.entry.Version != blankVersion {
		news[crashedPrefix+f.name] = found
		if d.markOf(f.name).proves(f.entry.Run, now) {
			news[idleKey(f.name, f.entry.Run.Records)] = found
		}
	}
	d.ledger.merge(news)
}

// diedIdle reports whether a run's last count is final although the run never said so.
func (e *evidence) diedIdle(name string) bool {
	r := e.known[name].Run
	records := max(r.Records, e.held.Taken(name).Last())
	return e.known[idleKey(name, records)].EndedBy.After(r.Seen)
}

// provenCrash returns the crash of a run whose own file a later run has found unlocked.
func (e *evidence) provenCrash(name string) crash {
	r := e.known[name].Run
	found := e.known[crashedPrefix+name].EndedBy
	if r.Ended || !found.After(r.Seen) {
		return crash{}
	}
	return crash{length: found.Sub(r.Seen), note: "The gateway crashed, and was restarted on its data directory."}
}

// presumedCrash returns the crash of a run that has been silent for usage.gone_after.
func (e *evidence) presumedCrash(r *run) crash {
	isMember := slices.Contains(e.running, r.Gateway) && e.latestOf(r)
	if e.goneAfter == 0 || e.now.Sub(r.Seen) < e.goneAfter || isMember {
		return crash{}
	}
	return crash{length: lastWordWithin, note: "The gateway was silent for longer than usage.gone_after."}
}

// noteIsolation records that this gateway may have missed the heartbeats of others until now.
func (k *Keeper) noteIsolation() { k.isolated.Store(time.Now().UnixNano()) }

// goneAfter returns usage.gone_after, or 0 while the silence of others may be due to this gateway or the database.
func (k *Keeper) goneAfter() time.Duration {
	if time.Since(time.Unix(0, k.isolated.Load())) < lastWordWithin {
		return 0
	}
	return k.own.current().GoneAfter
}

// acceptCrashes accepts the gaps that usage.accept_crashes covers, for the whole fleet.
func (k *Keeper) acceptCrashes(ctx context.Context, gaps []gap) {
	longest := k.own.current().AcceptCrashes
	news := entries{}
	for i := range gaps {
		g := &gaps[i]
		if g.Accepted != nil || g.crash.length == 0 || g.crash.length > longest {
			continue
		}
		k.accept(g, report.Acceptance{By: acceptedBySetting, At: time.Now().UTC(), Note: g.crash.note}, news)
		k.Log.Warn("a usage gap was accepted automatically because of usage.accept_crashes", "gap", g.ID, "gateway", g.Gateway, "detail", g.Detail)
	}
	if len(news) > 0 {
		_ = k.recordNow(ctx, news) // the next heartbeat saves the ledger again, and reports the error
	}
}
