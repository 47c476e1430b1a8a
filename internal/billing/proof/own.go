package proof

import (
	"slices"
	"sync"
	"time"

	"weir/internal/usage"
)

const (
	// maxIncidents bounds a run's entry. Beyond it, an incident extends the last one of its kind.
	maxIncidents = 64
	// An incident extends one with the same cause that ended at most this long before.
	incidentPause = time.Hour
	// manySubjects is the subject of an incident that stands for several.
	manySubjects = "several"
)

// Settings are the parts of the configuration that decide what is counted.
type Settings struct {
	Probe  usage.Payer // equal for settings that name payers alike
	Off    bool        // usage.enabled is false
	Billed bool        // somebody depends on the counts, so a gap is worth a warning

	// Account is the part of Probe that says who gets an invoice. Empty means all of it.
	Account usage.Payer
	// FlatPrices means that usage costs the same however it is split among payers.
	FlatPrices bool

	AcceptCrashes time.Duration // usage.accept_crashes; 0 is off
	GoneAfter     time.Duration // usage.gone_after; 0 is never
}

// ownRun is the run of this process. It is safe for concurrent use.
type ownRun struct {
	mu       sync.Mutex
	run      run
	settings Settings
	since    time.Time // the settings are active
	version  int64
}

// count adds a record.
func (o *ownRun) count(record usage.Record) {
	requests, crowded := record.Requests()
	now := time.Now().UTC()
	o.mu.Lock()
	defer o.mu.Unlock()
	r := &o.run
	r.Records = max(r.Records, record.Number)
	r.Requests += requests
	if r.First.IsZero() || record.Minute.Before(r.First) {
		r.First = record.Minute
	}
	if record.Minute.After(r.Last) {
		r.Last = record.Minute
	}
	counted := incident{To: earliest(now, record.Minute.Add(time.Minute))}
	counted.From = earliest(latest(record.Minute, o.since), counted.To)
	if requests > 0 {
		counted.Kind = kindPayers
		counted.Subject = string(o.settings.Probe)
		counted.Requests = requests
		o.noteLocked(counted)
	}
	if crowded > 0 {
		o.noteLocked(incident{Kind: kindOverflow, From: counted.From, To: counted.To, Requests: crowded})
	}
}

func (o *ownRun) configure(s Settings) {
	now := time.Now().UTC()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteOffLocked(now)
	o.settings = s
	o.since = now
}

func (o *ownRun) current() Settings {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.settings
}

func (o *ownRun) noteOffLocked(now time.Time) {
	if o.settings.Off {
		o.noteLocked(incident{Kind: kindOff, From: o.since, To: now})
	}
}

func (o *ownRun) note(x incident) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteLocked(x)
}

// noteLocked adds an incident, or extends the one that it continues.
func (o *ownRun) noteLocked(x incident) {
	all := o.run.Incidents
	for i := len(all) - 1; i >= 0; i-- {
		before := &all[i]
		sameCause := before.Subject == x.Subject
		full := len(all) >= maxIncidents
		if before.Kind != x.Kind || x.Kind == kindUnjoined && !sameCause && !full {
			continue
		}
		if !full && !(sameCause && x.continues(*before)) {
			break
		}
		if !sameCause {
			before.Subject = manySubjects
		}
		before.To = latest(before.To, x.To)
		before.Requests += x.Requests
		return
	}
	o.run.Incidents = append(all, x)
}

// continues reports whether x goes on where an incident with the same cause has stopped.
func (x incident) continues(before incident) bool {
	switch x.Kind {
	case kindPayers:
		return true
	case kindOff:
		return !x.From.After(before.To)
	}
	return x.From.Sub(before.To) <= incidentPause
}

// update changes the run.
func (o *ownRun) update(change func(*run)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change(&o.run)
}

// entry returns the run as it is now. Each call gives a higher version.
func (o *ownRun) entry() entry {
	now := time.Now().UTC()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteOffLocked(now)
	o.version = max(o.version+1, now.UnixNano())
	r := o.run
	r.Seen = now
	r.Incidents = slices.Clone(r.Incidents)
	return entry{Version: o.version, Run: &r}
}

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
