// Package responses follows what clients get: how long they wait for response headers, where that time goes, and whether they
// leave first. It learns what is usual for each pair of a route and a pool, and finds the pairs that are slow. Package outcome
// judges the requests that fail.
//
// It does no I/O and reads no clock. Time passes with each call of [Table.Step].
package responses

import (
	"maps"
	"sync"
	"time"
)

// StepLength is the time between two calls of [Table.Step].
const StepLength = 5 * time.Second

// Key names a route and one of its pools. Pool is empty for the requests that the gateway answers itself.
type Key struct{ Route, Pool string }

// Report is what one gateway knows about a key. Gateways exchange it as a gob.
type Report struct {
	Recent Sample        // requests of the last 30 s
	Usual  time.Duration // usual median, or 0 if it is not known

	SlowFor time.Duration // 0 unless the responses are far slower than usual
	Slow    Sample        // latest of those requests

	// These are 0 unless most clients leave long after a response was due.
	Unanswered, Judged uint64 // overdue requests, and all timed ones, of Recent
}

// Table has a gateway's cells. The zero value is empty. It is safe for concurrent use.
type Table struct {
	mu      sync.Mutex
	cells   map[Key]*Cell
	reports map[Key]Report
}

// Cell returns the same cell for a key until Retain drops it.
func (t *Table) Cell(k Key) *Cell {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cells == nil {
		t.cells = map[Key]*Cell{}
	}
	if t.cells[k] == nil {
		t.cells[k] = new(Cell)
		t.cells[k].overdueAfter.Store(int64(leastOverdue))
	}
	return t.cells[k]
}

// Retain drops all other cells.
func (t *Table) Retain(keep map[*Cell]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.cells, func(_ Key, c *Cell) bool { return !keep[c] })
}

// Step judges the requests since the last step.
func (t *Table) Step() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reports = map[Key]Report{}
	for k, c := range t.cells {
		r := c.judge.step(c.take())
		c.overdueAfter.Store(int64(c.judge.overdueAfter()))
		if !r.Recent.isEmpty() || r.SlowFor > 0 {
			t.reports[k] = r
		}
	}
}

// Reports returns the last step's reports, without the idle keys. Don't change the result.
func (t *Table) Reports() map[Key]Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.reports
}

// Totals returns the counts since each cell was made.
func (t *Table) Totals() map[Key]Totals {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[Key]Totals, len(t.cells))
	for k, c := range t.cells {
		all[k] = c.readTotals()
	}
	return all
}
