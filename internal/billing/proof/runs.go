package proof

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"weir/internal/usage/books"
)

// lastWordWithin is how long a run may have outlived the last heartbeat that reached the ledger.
const lastWordWithin = 30 * time.Second

// evidence is all that an audit has gathered.
type evidence struct {
	now        time.Time
	known      entries
	sightings  []sighting
	held       books.Journals
	settings   Settings
	goneAfter  time.Duration    // see Keeper.goneAfter
	running    []string         // members of the cluster that are up
	answered   map[string]reply // by gateway
	silent     map[string]error // members of the cluster that did not answer
	alive      map[string]bool  // runs that have answered, or shown a heartbeat
	unread     map[string]bool  // the data directories whose stores could not be read
	noDatabase bool             // a shared store could not be read
}

// runs returns the names of the known runs, sorted by gateway and start.
func (e *evidence) runs() []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(e.known)), func(name string) bool { return e.known[name].Run == nil })
	slices.SortFunc(names, func(a, b string) int {
		x, y := e.known[a].Run, e.known[b].Run
		return cmp.Or(cmp.Compare(x.Gateway, y.Gateway), x.Began.Compare(y.Began), cmp.Compare(a, b))
	})
	return names
}

// runGaps returns the records that no store holds, and the runs whose final count is unknown.
// A loss that goes on through several runs of a gateway is one gap.
func (e *evidence) runGaps() (gaps []gap) {
	var before *run
	var intact bool   // the stores have an earlier record of this gateway
	var unbroken bool // the last gap reaches up to this run
	for _, name := range e.runs() {
		r := e.known[name].Run
		if before == nil || before.Gateway != r.Gateway || before.Dir != r.Dir {
			intact = false
			unbroken = false
		}
		before = r
		taken := e.held.Taken(name)
		intact = intact || len(taken) > 0
		missing := e.missing(name)
		for _, numbers := range missing {
			g := e.recordGap(name, numbers, len(missing) == 1, intact)
			gaps = extend(gaps, g, unbroken && numbers[0] == 1)
		}
		lostEnd := len(missing) > 0 && missing.Last() >= r.Records
		unbroken = lostEnd || unbroken && len(taken) == 0
		if g, open := e.openEnd(name); open {
			absent := g.Kind != kindKilled
			gaps = extend(gaps, g, unbroken && absent)
			unbroken = absent
		}
	}
	return gaps
}

// extend adds g to gaps. If g adjoins the last gap and has its kind, that one grows instead.
func extend(gaps []gap, g gap, adjoins bool) []gap {
	if !adjoins || gaps[len(gaps)-1].Kind != g.Kind {
		return append(gaps, g)
	}
	last := &gaps[len(gaps)-1]
	last.To = latest(last.To, g.To)
	last.Requests += g.Requests
	last.extent += g.extent
	last.uncounted = last.uncounted || g.uncounted
	last.cause = g.cause
	last.crash = crash{}
	return gaps
}

// missing returns the records of a run that no store holds, unless its store could not be read.
func (e *evidence) missing(name string) books.Numbers {
	r := e.known[name].Run
	taken := e.held.Taken(name)
	count := max(r.Records, taken.Last())
	if count == 0 || e.unread[r.Dir] || r.Shared && e.noDatabase {
		return nil
	}
	return books.Numbers{{1, count}}.Minus(taken)
}

// waits reports whether a gateway that could not deliver has the run's records in its journal.
func (e *evidence) waits(name string) bool {
	for _, r := range e.answered {
		if slices.Contains(r.Waiting, name) {
			return true
		}
	}
	return false
}

// recordGap returns the gap for a range of records. If it is the run's only one, its number of requests is known.
func (e *evidence) recordGap(name string, numbers [2]uint64, only, intact bool) gap {
	r := e.known[name].Run
	g := gap{source: fmt.Sprint(name, " ", numbers[0]), extent: int64(numbers[1] - numbers[0] + 1)}
	g.Gateway = r.Gateway
	g.From = cmp.Or(r.First, r.Began)
	g.To = earliest(r.Last.Add(time.Minute), r.Seen)
	requests := r.Requests
	j := cmp.Or(e.held[name], new(books.Journal))
	for _, has := range j.Ranges {
		requests -= has.Requests
		if has.Last < numbers[0] {
			g.From = time.Unix(has.To, 0).UTC()
		}
		if has.First == numbers[1]+1 {
			g.To = time.Unix(has.From, 0).UTC().Add(time.Minute)
		}
	}
	taken := e.held.Taken(name)
	counted := taken.Last() <= r.Records && j.Described().Size() == taken.Size()
	g.uncounted = !only || r.Learned || !counted
	if !g.uncounted {
		g.Requests = requests
	}

	arrived := numbers[0] <= r.Delivered
	isTail := numbers[1] == r.Records && g.extent <= lastRecords
	switch {
	case !arrived && (e.alive[name] || e.waits(name)):
		g.Kind = kindUndelivered
		g.cause = "the gateway's records have not reached the usage store yet"
		g.source = ""
	case !e.present(r) && !(r.Shared && arrived):
		g.Kind, g.cause = e.absence(r)
	case e.absentImporter(r) != nil:
		g.Kind = kindUnreached
		g.cause = "the gateway's usage was imported on " + e.absentImporter(r).Gateway + ", whose data directory is unreachable"
	case !arrived && isTail && e.provenCrash(name).length > 0:
		g.Kind = kindDropped
		g.cause = "the gateway crashed before its last records reached the journal"
		g.crash = e.provenCrash(name)
	case !arrived:
		g.Kind = kindDropped
		g.cause = "the gateway's records reached neither the journal nor the usage store, for example because the disk was full or read-only"
	case intact:
		g.Kind = kindDropped
		g.cause = "the usage store is missing records, for example because of a restore or a full or damaged journal"
	default:
		g.Kind = kindLost
		g.cause = "the usage store was emptied or replaced"
	}
	return g
}

// inUse reports whether a run's data directory is in use at a gateway that has answered.
func (e *evidence) inUse(r *run) bool {
	for name, a := range e.answered {
		if a.Dir == r.Dir && (name == r.Gateway || e.succeeds(a, r)) { // otherwise it is a clone
			return true
		}
	}
	return false
}

// present reports whether a run's data directory is in use, or was imported.
func (e *evidence) present(r *run) bool {
	return e.inUse(r) || !r.Seen.After(e.known[importedPrefix+r.Dir].EndedBy)
}

// absentImporter returns the run that imported r's usage into its file, if that file is out of reach. It follows imports of imports.
func (e *evidence) absentImporter(r *run) *run {
	for seen := map[string]bool{}; !e.inUse(r) && !seen[r.Dir]; {
		seen[r.Dir] = true
		r = e.known[e.known[importedPrefix+r.Dir].Into].Run
		if r == nil || r.Shared {
			return nil
		}
		if !e.present(r) || e.unread[r.Dir] {
			return r
		}
	}
	return nil
}

// succeeds reports whether a gateway that has answered began after r was last seen.
func (e *evidence) succeeds(a reply, r *run) bool {
	current := e.known[a.Cursor.Run].Run
	return current != nil && current.Began.After(r.Seen)
}

// absence returns the kind and the cause of a gap in a data directory that can't be read.
func (e *evidence) absence(r *run) (kind, cause string) {
	if s, ok := e.strangerOf(r); ok {
		return kindUnjoined, s.gap().cause
	}
	if e.succeeds(e.answered[r.Gateway], r) {
		return kindLost, "the gateway restarted without its data_dir"
	}
	if err := e.silent[r.Gateway]; err != nil {
		return kindUnreached, err.Error()
	}
	return kindUnreached, "the gateway is gone, and was last seen at " + r.Seen.Format(time.RFC3339)
}

// openEnd returns the gap of a run that has neither a final count nor a sign of life.
func (e *evidence) openEnd(name string) (g gap, open bool) {
	r := e.known[name].Run
	if r.Ended || e.alive[name] || e.diedIdle(name) {
		return g, false
	}
	g = gap{source: name + " end", extent: 1, uncounted: true, silence: true}
	g.Gateway = r.Gateway
	g.From = r.Seen
	g.To = r.Seen.Add(lastWordWithin)
	if endedBy := e.known[endedPrefix+name].EndedBy; endedBy.After(r.Seen) {
		g.Kind = kindKilled
		g.cause = "the gateway stopped without saving its final request total, for example because of kill -9, a power failure or an unwritable disk"
		g.To = endedBy
		g.crash = e.provenCrash(name)
		return g, true
	}
	g.crash = e.presumedCrash(r)
	if g.crash.length > 0 {
		g.Kind = kindKilled
		g.cause = "the gateway has been unreachable for longer than usage.gone_after, so it is treated as crashed"
		return g, true
	}
	g.Kind, g.cause = e.absence(r)
	if e.settings.AcceptCrashes > 0 && g.Kind != kindUnjoined {
		g.Fix = remedies[g.Kind] + "; the gateway may still be serving requests, so it is treated as crashed only after usage.gone_after"
	}
	if e.silent[r.Gateway] != nil && e.latestOf(r) {
		g.To = latest(g.To, e.now) // it may be cut off, and still serve
	}
	return g, true
}

// latestOf reports whether no run of the same gateway began after r.
func (e *evidence) latestOf(r *run) bool {
	for _, other := range e.known {
		if o := other.Run; o != nil && o.Gateway == r.Gateway && o.Began.After(r.Seen) {
			return false
		}
	}
	return true
}
