package keyowner

import (
	"testing"

	"weir/internal/base/mono"
)

// countingLedger counts the parts that are visited.
type countingLedger struct {
	Ledger
	buckets int
	visits  *int
}

func (l countingLedger) Len() int { return l.buckets }

func (l countingLedger) Each(int, mono.Time, func(Key, Terms)) { *l.visits++ }

func TestScanOfManySmallLedgersEndsEachSlice(t *testing.T) {
	const tables = 5000
	for buckets, want := range map[int]int{0: 0, 1: tables * LedgerParts} {
		r, visits := &rounds{node: new(Node)}, 0
		for range tables {
			table := &Table{ledger: countingLedger{buckets: buckets, visits: &visits}}
			r.scans = append(r.scans, table.newScan(nil))
		}
		for isDone := false; !isDone; r.scanning = false {
			before := visits
			isDone = r.runScans(0)
			if visits-before > scanKeys {
				t.Fatalf("with %d buckets in each ledger, one slice visited %d parts", buckets, visits-before)
			}
		}
		if visits != want {
			t.Errorf("with %d buckets in each ledger, %d parts were visited, want %d", buckets, visits, want)
		}
	}
}
