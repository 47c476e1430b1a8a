package escrow

import (
	"slices"
	"time"
)

const (
	foldLeftAfter      = 500 * time.Millisecond // all peers have the lines of such a run
	foldEndedAfter     = 15 * time.Second       // the peers may still be passing on its lines
	foldLostAfter      = 24 * time.Hour
	minorityFoldsAfter = time.Hour            // since it last lost a run
	minorityFoldsFrom  = 16                   // runs that must be waiting then
	rememberFor        = 400 * 24 * time.Hour // longer than any period
)

// record says how a run has ended, or what a fold covers.
type record struct {
	origin origin
	state  state    // joining while a run is not known to have ended
	since  Time     // when it ended, or else when it began or was last lost
	parts  []origin // of a fold

	version uint64 // at which it was logged here
	touched Time   // when this node last learned of it, or lost touch with it
}

// roster lists the runs and the folds that lines may name. All nodes tell each other all of it.
type roster struct {
	records []*record
	byID    map[origin]*record
	folded  map[origin]bool
	covered map[origin]map[origin]bool // a cache of what folds cover
	version uint64
	unsaved bool
}

// note takes in a record, and logs it if it is news.
func (n *Node) note(in record, now Time) {
	r := &n.roster
	known := r.byID[in.origin]
	switch {
	case known != nil && (known.state > in.state || known.state == in.state && (in.state >= leaving || known.since >= in.since)):
		return
	case known == nil:
		known = new(record)
		if r.byID == nil {
			r.byID, r.folded = map[origin]*record{}, map[origin]bool{}
		}
		r.byID[in.origin] = known
		r.records = append(r.records, known)
	}
	n.version++
	n.news = n.version
	*known = in
	known.version = n.version
	known.touched = now
	for _, part := range in.parts {
		r.folded[part] = true
	}
	r.version = n.version
	r.unsaved = true
	r.covered = nil
}

func (r *roster) state(o origin) state {
	if known := r.byID[o]; known != nil {
		return known.state
	}
	return joining
}

func (r *roster) touch(o origin, now Time) {
	if known := r.byID[o]; known != nil {
		known.touched = now
	}
}

// since returns the records that were logged after a version.
func (r *roster) since(version uint64) (records []record) {
	if r.version <= version {
		return nil
	}
	for _, known := range r.records {
		if known.version > version {
			records = append(records, *known)
		}
	}
	return records
}

// forget drops the folded records that are older than any line.
func (r *roster) forget(now Time) {
	r.records = slices.DeleteFunc(r.records, func(known *record) bool {
		old := now.Sub(known.since) > rememberFor && now.Sub(known.touched) > time.Hour && r.folded[known.origin]
		if old {
			delete(r.byID, known.origin)
		}
		return old
	})
}

// relation says what two origins have in common.
type relation uint8

const (
	disjoint relation = iota
	covers
	isCovered
	overlaps
)

func (r *roster) relation(a, b origin) relation {
	folded := func(o origin) bool { return o.is(foldBit) || r.folded[o] }
	switch {
	case !a.is(foldBit) && !b.is(foldBit), !folded(a), !folded(b):
		return disjoint
	case r.cover(a)[b]:
		return covers
	case r.cover(b)[a]:
		return isCovered
	}
	inB := r.cover(b)
	for o := range r.cover(a) {
		if inB[o] {
			return overlaps
		}
	}
	return disjoint
}

// cover returns the origins that a fold covers, directly or not.
func (r *roster) cover(fold origin) map[origin]bool {
	if set, ok := r.covered[fold]; ok || !fold.is(foldBit) {
		return set
	}
	set := map[origin]bool{}
	for next := []origin{fold}; len(next) > 0; next = next[1:] {
		known := r.byID[next[0]]
		if known == nil {
			continue
		}
		for _, part := range known.parts {
			if !set[part] {
				set[part] = true
				next = append(next, part)
			}
		}
	}
	if r.covered == nil {
		r.covered = map[origin]map[origin]bool{}
	}
	r.covered[fold] = set
	return set
}

// leads reports whether this node is the one that makes folds, and has all that its peers know.
func (n *Node) leads() bool {
	if n.name == "" || !n.current || n.missesPeer() {
		return false
	}
	if n.Copy.merging.Load() {
		return false
	}
	return !slices.ContainsFunc(n.peers, func(p *peer) bool {
		return p.in.complete == 0 || p.state == serving && p.origin < n.self()
	})
}

// takenForEnded reports whether the others may fold this run's lines, although it still adds to them. That happens when a copy of
// its disk was started, or after a split of a day.
func (n *Node) takenForEnded() bool {
	return n.state < leaving && (n.roster.state(n.self()) >= leaving || n.roster.folded[n.self()])
}

// becomeAnother continues as a new run. The peers read its log from the start.
func (n *Node) becomeAnother(now Time) {
	n.report()
	n.note(record{origin: n.self(), state: left, since: now}, now)
	n.run.Store(uint64(derive(0, n.run.Load())))
	n.note(record{origin: n.self(), since: now}, now)
	for _, p := range n.peers {
		p.have, p.complete, p.confirmed = 0, 0, 0
	}
	n.doubt()
}

// foldable returns the earlier folds and the runs that have ended, or nothing if lost runs may be folding the same elsewhere.
func (n *Node) foldable(now Time) (parts []origin) {
	lost, lostAgo := 0, foldLostAfter
	for _, known := range n.roster.records {
		o := known.origin
		if n.roster.folded[o] || o == n.self() || n.peer(o) != nil {
			continue
		}
		wait := foldEndedAfter
		switch {
		case o.is(foldBit):
			wait = 0
		case known.state == left:
			wait = foldLeftAfter
		case known.state < leaving:
			lost++
			lostAgo = min(lostAgo, now.Sub(known.since))
			if now.Sub(known.since) < foldLostAfter {
				continue
			}
		}
		if now.Sub(known.touched) >= wait {
			parts = append(parts, o)
		}
	}
	live := 1
	for _, p := range n.peers {
		if p.state == serving {
			live++
		}
	}
	if live > lost || lostAgo >= minorityFoldsAfter && len(parts) >= minorityFoldsFrom {
		return parts
	}
	return nil
}

// newFold records a fold and returns it, or 0 if none is due.
func (n *Node) newFold(now Time) origin {
	parts := n.foldable(now)
	if len(parts) < 2 {
		return 0
	}
	slices.Sort(parts)
	ids := make([]uint64, len(parts))
	for i, o := range parts {
		ids[i] = uint64(o)
	}
	fold := derive(foldBit, ids...)
	n.note(record{origin: fold, state: left, since: now, parts: parts}, now)
	return fold
}
