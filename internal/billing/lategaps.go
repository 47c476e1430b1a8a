package billing

import (
	"context"
	"slices"

	"weir/internal/usage/report"
)

// findGaps gives the draft the gaps in what a month served after it was closed, and reports whether one is open.
// A gap that a closed month has on record counts again only if more requests are missing now.
func (s *lateSearch) findGaps(ctx context.Context, month string, h *header) (open bool, err error) {
	from := h.Statement.Closing.At
	if from.Before(h.Statement.From) {
		from = h.Statement.From
	}
	if !from.Before(h.Statement.To) {
		return false, nil
	}
	found := s.view.Coverage(from, h.Statement.To)
	if len(found.Gaps)+len(found.Accepted) == 0 {
		return false, nil
	}
	var recorded report.Coverage
	for _, e := range s.catalog.closings {
		if e.month < month {
			continue
		}
		later, err := s.header(ctx, e)
		if err != nil {
			return false, err
		}
		recorded.Gaps = append(recorded.Gaps, later.Statement.Gaps...)
		recorded.Accepted = append(recorded.Accepted, later.Statement.Accepted...)
	}
	gaps := except(found.Gaps, recorded.Gaps)
	late := &s.draft.late
	late.Gaps = append(late.Gaps, except(gaps, late.Gaps)...)
	late.Accepted = append(late.Accepted, except(found.Accepted, slices.Concat(recorded.Accepted, late.Accepted))...)
	return len(gaps) > 0, nil
}

// except returns the gaps that say more than the known ones.
func except(gaps, known []report.Gap) []report.Gap {
	return slices.DeleteFunc(slices.Clone(gaps), func(g report.Gap) bool {
		return slices.ContainsFunc(known, func(k report.Gap) bool {
			same := k.ID == g.ID && k.Gateway == g.Gateway && k.Kind == g.Kind && (g.ID != "" || k.From.Equal(g.From))
			return same && g.Requests <= k.Requests
		})
	})
}

// addLateGaps adds the gaps of the late usage to those of the month itself.
func (d *draft) addLateGaps() {
	d.Accepted = append(d.Accepted, except(d.late.Accepted, d.Accepted)...)
	for _, g := range except(d.late.Gaps, d.Gaps) {
		g.Detail += "; usage that arrived after that month was closed belongs on these invoices"
		d.Gaps = append(d.Gaps, g)
		d.Complete = false
		if g.Kind == "unreached" && !slices.Contains(d.Unreached, g.Gateway) {
			d.Unreached = append(d.Unreached, g.Gateway)
		}
	}
}
