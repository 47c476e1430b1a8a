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
	return Sort(rows)
}

// Sort sorts rows by payer, route and policy, and returns them.
func Sort(rows []Row) []Row {
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Payer, b.Payer), cmp.Compare(a.Route, b.Route), cmp.Compare(a.Policy, b.Policy))
	})
	return rows
}

// Adder sums the rows of many records faster than a Tally. A payer's rows tend to come in the same order each time,
// so it tries the next sum before it looks a key up. The zero value is ready.
type Adder struct {
	Rows  []Row // the sums, in the order of their first rows
	index map[Key]int
}

// Add adds rows to the sums.
func (a *Adder) Add(rows []Row) {
	if a.index == nil {
		a.Rows, a.index = make([]Row, 0, len(rows)), make(map[Key]int, len(rows))
	}
	for i, at := 0, 0; i < len(rows); i, at = i+1, at+1 {
		row := &rows[i]
		if at == len(a.Rows) || a.Rows[at].Key != row.Key {
			var known bool
			if at, known = a.index[row.Key]; !known {
				at = len(a.Rows)
				a.Rows, a.index[row.Key] = append(a.Rows, Row{Key: row.Key}), at
			}
		}
		a.Rows[at].Add(row.Counts)
	}
}
