package report

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/usage"
)

// Report is the body of GET /api/v1/usage.
type Report struct {
	From time.Time `json:"from" doc:"The start of the period (inclusive)."`
	To   time.Time `json:"to" doc:"The end of the period (exclusive)."`
	By   []string  `json:"by" doc:"The columns that the report is grouped by."`
	Rows []Row     `json:"rows" doc:"One row per group, with the grouping columns and these totals: requests (admitted), refused (rejected by the gateway), units, errors (admitted but failed), bytes_in, bytes_out and duration_ms."`
	Coverage
}

// Coverage says whether an answer has all usage of its period.
type Coverage struct {
	Complete  bool     `json:"complete" doc:"Whether the response includes all usage for the period, apart from accepted gaps."`
	Unreached []string `json:"unreached,omitzero" doc:"The gateways whose usage could not be read. The 'gaps' field explains why."`
	Gaps      []Gap    `json:"gaps,omitzero" doc:"The open gaps in the period."`
	Accepted  []Gap    `json:"accepted,omitempty" doc:"The gaps in the period that have been accepted."`
}

// Covered returns the coverage of the answer that embeds c.
func (c Coverage) Covered() Coverage { return c }

// Gap says why some of a gateway's usage may be missing. docs/usage-gaps.md lists the kinds.
type Gap struct {
	Gateway string    `json:"gateway" doc:"The gateway whose usage may be missing."`
	Kind    string    `json:"kind" doc:"The kind of gap, such as unreached or killed. See docs/usage-gaps.md for the full list."`
	Detail  string    `json:"detail" doc:"A description of the gap's cause."`
	From    time.Time `json:"from,omitzero" doc:"When the gap starts. Omitted if it has no known start."`
	To      time.Time `json:"to,omitzero" doc:"When the gap ends. Omitted if it has no known end."`

	ID       string      `json:"id,omitempty" doc:"The gap's ID. Omitted if the gap can't be accepted, because it closes once its cause is fixed."`
	Requests int64       `json:"requests,omitempty" doc:"The number of requests that are known to be missing."`
	Fix      string      `json:"fix,omitempty" doc:"How to close the gap."`
	Accepted *Acceptance `json:"accepted,omitempty" doc:"Who accepted the gap, when and why. Omitted while the gap is open."`
}

// measures are the columns that follow those of Report.By.
var measures = []string{"requests", "refused", "units", "errors", "bytes_in", "bytes_out", "duration_ms"}

// Row is a line of a report. In JSON it is one flat object.
type Row struct{ columns, cells []string }

// MarshalJSON implements json.Marshaler.
func (r Row) MarshalJSON() ([]byte, error) {
	b := []byte{'{'}
	for i, name := range r.columns {
		value := []byte(r.cells[i])
		if i < len(r.columns)-len(measures) {
			value, _ = json.Marshal(r.cells[i])
		}
		b = fmt.Appendf(b, "%q:%s,", name, value)
	}
	return append(b[:len(b)-1], '}'), nil
}

// UnmarshalJSON implements json.Unmarshaler. It keeps the order of the members.
func (r *Row) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(strings.NewReader(string(b)))
	d.UseNumber()
	_, err := d.Token()
	for err == nil && d.More() {
		var value any
		name, _ := d.Token()
		err = d.Decode(&value)
		r.columns, r.cells = append(r.columns, fmt.Sprint(name)), append(r.cells, fmt.Sprint(value))
	}
	return err
}

func (r *Report) columns() []string { return slices.Concat(r.By, measures) }

// Table returns the rows under a header.
func (r *Report) Table() Table {
	t := Table{r.columns()}
	for _, row := range r.Rows {
		t = append(t, row.cells)
	}
	return t
}

// Busiest returns the report with only the n rows that have the most requests, refused ones included.
func (r *Report) Busiest(n int) Report {
	asked := func(row Row) int64 {
		requests, _ := strconv.ParseInt(row.cells[len(r.By)], 10, 64)
		refused, _ := strconv.ParseInt(row.cells[len(r.By)+1], 10, 64)
		return requests + refused
	}
	top := *r
	top.Rows = slices.Clone(r.Rows)
	slices.SortStableFunc(top.Rows, func(a, b Row) int { return cmp.Compare(asked(b), asked(a)) })
	top.Rows = top.Rows[:min(n, len(top.Rows))]
	return top
}

// Report answers q, sorted by what it groups by.
func (v *View) Report(ctx context.Context, q usage.Query) (*Report, error) {
	if err := v.Check(ctx, q); err != nil {
		return nil, err
	}
	sums, err := v.Query(ctx, q)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(sums, func(a, b usage.Sum) (order int) {
		for _, name := range q.By {
			if isTime(name) {
				order = cmp.Or(order, a.Start.Compare(b.Start))
			} else if order == 0 {
				order = strings.Compare(v.label(a, name), v.label(b, name))
			}
		}
		return order
	})
	r := &Report{From: q.From, To: q.To, By: append([]string{}, q.By...), Rows: []Row{}, Coverage: v.coverage(q.From, q.To, harmless(q)...)}
	columns := r.columns()
	for _, s := range sums {
		var cells []string
		for _, name := range q.By {
			cells = append(cells, v.label(s, name))
		}
		for _, n := range []int64{s.Requests, s.Refused, s.Units, s.Errors, s.BytesIn, s.BytesOut, s.Time.Milliseconds()} {
			cells = append(cells, strconv.FormatInt(n, 10))
		}
		r.Rows = append(r.Rows, Row{columns, cells})
	}
	return r, nil
}

// harmless returns the kinds of gaps that can't make the answer to q wrong. These kinds only give requests to the wrong payer.
func harmless(q usage.Query) []string {
	switch {
	case len(q.Among) > 0 || slices.ContainsFunc(slices.Collect(maps.Keys(q.Where)), isDimension):
		return nil
	case slices.ContainsFunc(q.By, isDimension):
		return []string{renamed}
	}
	return []string{renamed, overflow}
}

func (v *View) label(s usage.Sum, name string) string {
	switch name {
	case usage.ByRoute:
		return s.Route
	case usage.ByPolicy:
		return s.Policy
	case usage.ByHour:
		return s.Start.In(v.schema.Zone).Format(time.RFC3339)
	case usage.ByDay:
		return s.Start.In(v.schema.Zone).Format(time.DateOnly)
	}
	return s.Payer.Get(name)
}

// Check refuses a dimension that is neither in usage.by nor in the books of q's period.
func (v *View) Check(ctx context.Context, q usage.Query) error {
	for _, name := range v.schema.strangers(q) {
		sums, err := v.Query(ctx, usage.Query{From: q.From, To: q.To, By: []string{usage.ByPayer}})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(sums, func(s usage.Sum) bool { return s.Payer.Get(name) != "" }) {
			known := slices.Concat(v.schema.By, []string{usage.ByRoute, usage.ByPolicy, usage.ByHour, usage.ByDay})
			return Invalid(fmt.Sprintf("usage is not recorded by %.64q: use %s, or add a dimension to usage.by", name, strings.Join(known, ", ")))
		}
	}
	return nil
}
