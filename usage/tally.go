package usage

import (
	"cmp"
	"slices"
)

// Tally sums rows by key.
type Tally map[Key]Counts

// Add adds rows to t.
func (t Tally) Add(rows []Row) {
	for _, row := range rows {
		row.Add(t[row.Key])
		t[row.Key] = row.Counts
	}
}

// Rows returns the sums, sorted by payer, route and policy.
func (t Tally) Rows() []Row {
	rows := make([]Row, 0, len(t))
	for key, counts := range t {
		rows = append(rows, Row{key, counts})
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Payer, b.Payer), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Policy, b.Policy))
	})
	return rows
}
