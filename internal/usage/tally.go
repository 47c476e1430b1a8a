package usage

import (
	"cmp"
	"slices"
	"strings"
)

// Tally sums rows by key.
type Tally map[Key]Counts

// Add adds rows to t.
func (t Tally) Add(rows []Row) {
	for _, row := range rows {
		for policy := range row.Policies() {
			key := Key{row.Payer, row.Route, policy}
			sum := t[key]
			sum.Add(row.Counts)
			t[key] = sum
		}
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

// Adder sums the rows of many records faster than a Tally. It splits lists of policies only at the end. And since rows tend to
// come in the same order each time, it tries the next sum before it looks a key up. The zero value is ready.
type Adder struct {
	sums  []Row // in the order of their first rows
	index map[Key]int
	next  int

	keys   map[Key]bool // of sums[:listed], with their lists split; only for Len
	listed int
}

// Add adds rows to the sums.
func (a *Adder) Add(rows ...Row) {
	if a.index == nil {
		a.reserve(len(rows))
	}
	for i := range rows {
		row, at := &rows[i], a.next
		if at == len(a.sums) || a.sums[at].Key != row.Key {
			var known bool
			if at, known = a.index[row.Key]; !known {
				at = len(a.sums)
				a.sums, a.index[row.Key] = append(a.sums, Row{Key: row.Key}), at
			}
		}
		a.sums[at].Add(row.Counts)
		a.next = at + 1
	}
}

func (a *Adder) reserve(rows int) { a.sums, a.index = make([]Row, 0, rows), make(map[Key]int, rows) }

// Len returns the number of Rows.
func (a *Adder) Len() int {
	if a.keys == nil {
		a.keys = map[Key]bool{}
	}
	for ; a.listed < len(a.sums); a.listed++ {
		sum := &a.sums[a.listed]
		for policy := range sum.Policies() {
			a.keys[Key{sum.Payer, sum.Route, policy}] = true
		}
	}
	return len(a.keys)
}

// Rows returns a copy of the sums, with one policy in each row and each key once.
func (a *Adder) Rows() []Row {
	single, most := Adder{}, len(a.sums)
	for i := range a.sums {
		most += strings.Count(a.sums[i].Policy, PolicySeparator)
	}
	single.reserve(most)
	for _, sum := range a.sums {
		for policy := range sum.Policies() {
			single.Add(Row{Key{sum.Payer, sum.Route, policy}, sum.Counts})
		}
	}
	return single.sums
}
