package proof

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"weir/internal/usage/books"
	"weir/internal/usage/journal"
	"weir/internal/usage/report"
)

// holding is the records that one store has.
type holding struct {
	report.Store
	journals books.Journals
}

// countOnce decides which store counts each record. It returns the records that count, and the parts of files that queries must
// skip. Records that two stores have, and that neither can skip, are a gap.
func countOnce(stores []holding, now time.Time) (held books.Journals, skip map[string][]string, gaps []gap) {
	if len(stores) == 1 {
		return stores[0].journals, nil, nil
	}
	type part struct {
		holding
		name string
		rank uint64 // Of two copies, the one with more records counts, and then the one that is not abridged.
	}
	var parts []part
	for _, s := range stores {
		for name, records := range s.journals.Parts() {
			p := part{holding: holding{s.Store, records}, name: name, rank: 2 * records.Size()}
			if records.Abridged() {
				p.rank--
			}
			if s.Shared {
				p.rank = ^uint64(0) // a database can't skip anything
			}
			parts = append(parts, p)
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.Keeper, b.Keeper)) })

	held = books.Journals{}
	skip = map[string][]string{}
	var counted []string
	for _, p := range parts {
		fresh := held.Lacks(p.journals)
		if fresh == 0 && !p.Shared {
			skip[p.Keeper] = append(skip[p.Keeper], p.name)
			continue
		}
		if g, ok := beingImported(p.journals, stores); ok {
			skip[p.Keeper] = append(skip[p.Keeper], p.name)
			gaps = append(gaps, g)
		} else if fresh < p.journals.Size() {
			gaps = append(gaps, twice(p.Keeper, p.journals, now))
		}
		held.Merge(p.journals)
		counted = append(counted, p.name)
	}
	// A handover may bring a part to a second file between the audit and a query.
	for _, s := range stores {
		for _, name := range counted {
			if name != "" && !s.Shared && s.journals[name] == nil {
				skip[s.Keeper] = append(skip[s.Keeper], name)
			}
		}
	}
	return held, skip, gaps
}

// beingImported returns a gap if a database is importing any of the records. Its queries already count some of them, so no file may.
func beingImported(records books.Journals, stores []holding) (g gap, found bool) {
	for _, s := range stores {
		for name, j := range records {
			if theirs := s.journals[name]; s.Shared && theirs != nil && len(theirs.Taken) == 0 {
				g.Gateway = j.Gateway
				g.Kind = kindUndelivered
				g.Detail = "the import of the gateway's usage into PostgreSQL has not finished"
				g.Fix = "check weir status on the gateways that have switched to PostgreSQL, and try again"
				return g, true
			}
		}
	}
	return g, false
}

// twice returns the gap for records of which some count in another store too.
func twice(keeper string, records books.Journals, now time.Time) gap {
	first := slices.Min(slices.Collect(maps.Keys(records)))
	g := gap{source: first, cause: "some records are in both the gateway's usage store and another usage store, so they are counted twice"}
	g.Gateway = keeper
	g.Kind = kindCopied
	g.From = journal.Began(first)
	g.To = now
	if ranges := records[first].Ranges; len(ranges) > 0 {
		g.To = time.Unix(ranges[len(ranges)-1].To, 0).UTC().Add(time.Minute)
	}
	return g
}
