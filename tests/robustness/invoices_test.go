package robustness

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// flushTime is how long a request may wait to become a record. A gap's times are those of records.
const flushTime = time.Second

// bill is one gateway's answer to a request for this month's invoices.
type bill struct {
	span
	statement
	gateway     string
	allAccepted bool // the operator has accepted every gap
	err         error
}

type statement struct {
	Complete       bool
	Gaps, Accepted []gap
	Invoices       []invoice
}

type invoice struct {
	Payer struct{ Tenant, Customer string }
	Lines []line
}

type line struct {
	Plan     string
	Measure  string
	Quantity int64
	Amount   string
}

type gap struct {
	ID, Gateway, Kind, Detail string
	From, To                  time.Time
	Requests                  int64
}

func (g gap) String() string { return fmt.Sprintf("%s (%s): %s", g.Gateway, g.Kind, g.Detail) }

// exact reports whether the gap claims that Requests is all that it lacks.
func (g gap) exact() bool { return g.Requests > 0 && !strings.Contains(g.Detail, "at least") }

func (b bill) String() string {
	return fmt.Sprintf("%v invoices at %s, complete %t, gaps %q, accepted %q", b.span, b.gateway, b.Complete, b.Gaps, b.Accepted)
}

func (b bill) allGaps() []gap { return slices.Concat(b.Gaps, b.Accepted) }

// billed sums a measure for one tenant, or for all if tenant is empty.
func (b bill) billed(tenant, measure string) (quantity int64) {
	for _, i := range b.Invoices {
		if i.Payer.Tenant == "nobody" { // The quiet keys are not in the record.
			continue
		}
		for _, l := range i.Lines {
			if l.Measure == measure && (tenant == "" || i.Payer.Tenant == tenant || i.Payer.Customer == tenant) {
				quantity += l.Quantity
			}
		}
	}
	return quantity
}

// covers reports whether g names the gateway and the time of c.
func (h *history) covers(g gap, c call) bool {
	when := span{0, forever}
	if !g.From.IsZero() {
		when.from = g.From.Sub(h.start) - flushTime
	}
	if !g.To.IsZero() {
		when.to = g.To.Sub(h.start)
	}
	return g.Gateway == c.gateway && when.overlaps(c.span)
}

// served returns the least and the most that b may have of a measure, for one tenant or for all. The two differ by requests
// that were in flight, that got no response, or that one of the gaps covers.
func (h *history) served(b bill, tenant, measure string, gaps []gap) (least, most int64) {
	for counter, calls := range h.calls {
		if tenant != "" && counter.tenant != tenant {
			continue
		}
		for _, c := range calls {
			if measure == "requests" {
				c.cost, c.used = 1, 1
			}
			switch {
			case c.from > b.to:
			case c.outcome == unknown:
				most += c.cost
			case c.outcome == granted:
				most += c.used
				covered := slices.ContainsFunc(gaps, func(g gap) bool { return h.covers(g, c) })
				if c.to <= b.from-settleTime && !covered {
					least += c.used
				}
			}
		}
	}
	return least, most
}

// billInvariants judge each bill. One returns what is wrong with the bill, or "".
var billInvariants = []struct {
	name  string
	check func(h *history, b bill) string
}{
	{"invoices have what clients got, but for their gaps", billsWhatClientsGot},
	{"a gap's requests are the difference", gapsAreTheDifference},
	{"every gap has its cause", everyGapHasItsCause},
	{"invoices without open gaps are complete", completeWithoutOpenGaps},
}

// judgeBills returns the first violation of each invariant, and the requests that failed.
func judgeBills(h *history) (violations []string) {
	for _, b := range h.bills {
		if b.err != nil {
			violations = append(violations, fmt.Sprintf("%v no invoices: %v", b.span, b.err))
		}
	}
	for _, invariant := range billInvariants {
		for _, b := range h.bills {
			if b.err != nil {
				continue
			}
			if wrong := invariant.check(h, b); wrong != "" {
				violations = append(violations, fmt.Sprintf("%v\n\tbreaks %q: %s", b, invariant.name, wrong))
				break
			}
		}
	}
	return violations
}

func billsWhatClientsGot(h *history, b bill) string {
	tenants := []string{""} // the sum would show a payer that no client is
	for c := range h.calls {
		tenants = append(tenants, c.tenant)
	}
	slices.Sort(tenants)
	for _, tenant := range slices.Compact(tenants) {
		for _, measure := range []string{"requests", "units"} {
			least, most := h.served(b, tenant, measure, b.allGaps())
			if billed := b.billed(tenant, measure); billed < least || billed > most {
				return fmt.Sprintf("%d %s are billed to %q, and clients got %d to %d", billed, measure, tenant, least, most)
			}
		}
	}
	return ""
}

func gapsAreTheDifference(h *history, b bill) string {
	var missing int64
	for _, g := range b.allGaps() {
		missing += g.Requests
	}
	least, most := h.served(b, "", "requests", slices.DeleteFunc(b.allGaps(), gap.exact))
	if billed := b.billed("", "requests"); billed+missing < least || billed+missing > most {
		return fmt.Sprintf("%d are billed and %d missing, and clients got %d to %d", billed, missing, least, most)
	}
	return ""
}

// Orderly operations with PostgreSQL record no excuse, so they must leave no gap.
func everyGapHasItsCause(h *history, b bill) string {
	for _, g := range b.allGaps() {
		explains := func(e *event) bool { return e.gateway == g.Gateway && slices.Contains(e.gaps, g.Kind) }
		if !slices.ContainsFunc(h.during(mayLack, b.span), explains) {
			return fmt.Sprintf("nothing explains %v", g)
		}
	}
	return ""
}

func completeWithoutOpenGaps(_ *history, b bill) string {
	if b.allAccepted && len(b.Gaps) > 0 {
		return "every gap was accepted"
	}
	if b.Complete != (len(b.Gaps) == 0) {
		return fmt.Sprintf("it has %d open gaps", len(b.Gaps))
	}
	return ""
}

// TestJudgeBills shows that each invariant of invoices can fail. Gateway a serves two requests, and b serves one.
func TestJudgeBills(t *testing.T) {
	start := time.Now()
	dropped := gap{Gateway: "a", Kind: "dropped", Requests: 1}
	atLeast := gap{Gateway: "a", Kind: "dropped", Requests: 1, Detail: "at least 1"}
	later := gap{Gateway: "a", Kind: "dropped", From: start.Add(2 * time.Second)}
	for _, c := range []struct {
		name           string
		billed         int64
		unanswered     bool // b gets another request
		gaps, accepted []gap
		lies           bool // about being complete
		allAccepted    bool
		broken         bool
	}{
		{name: "equal", billed: 3},
		{name: "one short", billed: 2, broken: true},
		{name: "one over", billed: 4, broken: true},
		{name: "in doubt", billed: 4, unanswered: true},
		{name: "the difference", billed: 2, gaps: []gap{dropped}},
		{name: "more is missing", billed: 1, gaps: []gap{dropped}, broken: true},
		{name: "less is missing", billed: 3, gaps: []gap{dropped}, broken: true},
		{name: "at least", billed: 1, gaps: []gap{atLeast}},
		{name: "another gateway's is missing", billed: 0, gaps: []gap{atLeast}, broken: true},
		{name: "another time's is missing", billed: 2, gaps: []gap{later}, broken: true},
		{name: "wrong kind", billed: 3, gaps: []gap{{Gateway: "a", Kind: "killed"}}, broken: true},
		{name: "wrong gateway", billed: 3, gaps: []gap{{Gateway: "b", Kind: "dropped"}}, broken: true},
		{name: "accepted", billed: 2, accepted: []gap{dropped}, allAccepted: true},
		{name: "open again", billed: 2, gaps: []gap{dropped}, allAccepted: true, broken: true},
		{name: "complete with a gap", billed: 2, gaps: []gap{dropped}, lies: true, broken: true},
		{name: "incomplete without one", billed: 3, lies: true, broken: true},
	} {
		h := newHistory()
		h.start = start
		h.events = []*event{{kind: mayLack, span: span{0, forever}, gateway: "a", gaps: []string{"dropped"}}}
		request := call{counter: counter{tenant: "t0"}, cost: 1, used: 1, outcome: granted}
		for _, request.gateway = range []string{"a", "a", "b"} {
			h.add(request)
		}
		if c.unanswered {
			request.outcome = unknown
			h.add(request)
		}
		i := invoice{Lines: []line{{Measure: "requests", Quantity: c.billed}, {Measure: "units", Quantity: c.billed}}}
		i.Payer.Tenant = "t0"
		s := statement{Complete: (len(c.gaps) == 0) != c.lies, Gaps: c.gaps, Accepted: c.accepted, Invoices: []invoice{i}}
		h.bills = []bill{{span: span{time.Minute, time.Minute}, statement: s, allAccepted: c.allAccepted}}
		if violations := judgeBills(h); (len(violations) > 0) != c.broken {
			t.Errorf("%s: violations are %q", c.name, violations)
		}
	}
}
