package keyowner

import (
	"slices"
	"time"

	"weir/internal/base/mono"
)

// This file walks through the ledgers in slices, so that requests are decided in between.

const (
	scanKeys = 2048 // about so many keys make a slice

	// If no request waits for a scan, it pauses between its slices. It also stays only a few slices ahead of its receivers,
	// because answers share their streams.
	scanPause   = 4 * time.Millisecond
	slicesAhead = 4
)

// emptyLedgerCost is the work of finding a ledger empty, in keys.
const emptyLedgerCost = 4

// scan is a walk through the keys of a ledger.
type scan struct {
	table   *Table
	part    int // the next one
	perPart int // about so many buckets, and at least 1
	visit   func(t *Table, k Key, terms Terms, now mono.Time)
}

// buckets returns how many the ledger has, including those that have refilled.
func (t *Table) buckets() int {
	if ledger, ok := t.ledger.(interface{ Len() int }); ok {
		return ledger.Len()
	}
	return 0
}

func (t *Table) newScan(visit func(*Table, Key, Terms, mono.Time)) scan {
	return scan{table: t, visit: visit}
}

// begin sizes the ledger's parts, and reports whether it may have buckets. Those that have refilled count too.
func (s *scan) begin() bool {
	_, hasLen := s.table.ledger.(interface{ Len() int })
	buckets := s.table.buckets()
	s.perPart = max(1, buckets/LedgerParts)
	return buckets > 0 || !hasLen
}

func (r *rounds) scanAll(visit func(*Table, Key, Terms, mono.Time)) {
	for _, t := range r.node.tables {
		if t.ledger != nil {
			r.scans = append(r.scans, t.newScan(visit))
		}
	}
}

// runScans continues the scans, and reports whether all have ended.
func (r *rounds) runScans(now mono.Time) bool {
	if len(r.scans) == 0 || r.scanning {
		return len(r.scans) == 0
	}
	for visited := 0; len(r.scans) > 0 && visited < scanKeys; {
		s := &r.scans[0]
		if s.part == 0 && !s.begin() {
			visited += emptyLedgerCost
			r.scans = r.scans[1:]
			continue
		}
		visited += s.perPart
		s.table.ledger.Each(s.part, now, func(k Key, terms Terms) { s.visit(s.table, k, terms, now) })
		s.part++
		if s.part == LedgerParts {
			r.scans = r.scans[1:]
		}
	}
	r.scanning = len(r.scans) > 0
	r.nextSlice = 0
	if r.scanning {
		r.endSlice(now)
		signal(r.node.wake)
	}
	return !r.scanning
}

// sendFromScan sends a record that counts toward slicesAhead.
func (r *rounds) sendFromScan(l *Link, rec record, now mono.Time) {
	l.isInSlice = true
	r.node.send(l, &rec, batched, now)
}

// endSlice asks the receivers of a slice to confirm it.
func (r *rounds) endSlice(now mono.Time) {
	for _, l := range r.node.links {
		if l.isInSlice && l.live() {
			r.node.send(l, &record{kind: kindPing}, atOnce, now)
			l.await(confirmation{kind: kindPing})
			l.openSlices++
		}
		l.isInSlice = false
	}
}

// resumeScan lets a step run the next slice, if that is due.
func (r *rounds) resumeScan(now mono.Time) {
	isBehind := func(l *Link) bool { return l.openSlices >= slicesAhead }
	switch {
	case !r.scanning || r.own.phase == moving:
		r.scanning = false
	case now < r.nextSlice:
	case r.nextSlice == 0 || slices.ContainsFunc(r.node.links, isBehind): // The first step after a slice knows when it has ended.
		r.nextSlice = now.Add(scanPause)
	default:
		r.scanning = false
	}
}
