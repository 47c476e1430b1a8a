package store

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"go.etcd.io/bbolt"
)

// saveKeys saves the keys from first up to end with the same lines, and notes them in want.
func saveKeys(t *testing.T, s *Store, first, end byte, lines string, want map[byte]string) {
	t.Helper()
	var batch []Count
	for key := first; key < end; key++ {
		batch = append(batch, Count{KeepUntil: 200, Table: 1, Key: [16]byte{key}, Until: 100, Lines: []byte(lines)})
		want[key] = lines
	}
	must(t, s.SaveCounts(batch, nil))
}

func expectKeys(t *testing.T, s *Store, want map[byte]string) {
	t.Helper()
	got := map[byte]string{}
	must(t, s.LoadCounts(0, func(c *Count) error {
		got[c.Key[0]] += string(c.Lines)
		return nil
	}))
	if !maps.Equal(got, want) {
		t.Fatalf("the file has %v, want %v", got, want)
	}
}

// afterCrash opens a copy of the file as it is now.
func afterCrash(t *testing.T, dir string) *Store {
	t.Helper()
	other := t.TempDir()
	write(t, other, read(t, dir))
	return open(t, other)
}

func recentBatches(t *testing.T, s *Store) (n int) {
	t.Helper()
	must(t, s.view(func(tx *bbolt.Tx) error {
		if b := tx.Bucket(recentName); b != nil {
			n = b.Stats().KeyN
		}
		return nil
	}))
	return n
}

func TestEveryBatchSurvivesACrash(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	want := map[byte]string{}
	for i := range maxRecentWhenSmall + 5 {
		first := byte(3 * (i % 70))
		saveKeys(t, s, first, first+40, fmt.Sprint("batch ", i), want)
		must(t, s.Save([]Change{change("p", 1, 1, 1)})) // Other transactions come between.
		if got, wantBatches := recentBatches(t, s), (i+1)%(maxRecentWhenSmall+1); got != wantBatches {
			t.Fatalf("after batch %d, %d are recent, want %d", i, got, wantBatches)
		}
		expectKeys(t, afterCrash(t, dir), want)
	}
}

func TestALargeFileFoldsSooner(t *testing.T) {
	s := open(t, t.TempDir())
	must(t, s.SaveCounts(nil, map[string][]byte{"ballast": make([]byte, smallFile)}))
	want := map[byte]string{}
	for i := range maxRecent + 2 {
		saveKeys(t, s, 0, 40, fmt.Sprint("batch ", i), want)
	}
	if n := recentBatches(t, s); n != 1 {
		t.Errorf("%d batches are recent, want 1", n)
	}
	expectKeys(t, s, want)
}

func TestASmallBatchOrCloseFoldsTheRecentOnes(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	want := map[byte]string{}
	saveKeys(t, s, 0, 40, "a", want)
	saveKeys(t, s, 5, 6, "b", want)
	if n := recentBatches(t, s); n != 0 {
		t.Errorf("%d batches are recent after a small one", n)
	}
	saveKeys(t, s, 20, 60, "c", want)
	must(t, s.Close())
	s = open(t, dir)
	if n := recentBatches(t, s); n != 0 {
		t.Errorf("%d batches are recent after Close", n)
	}
	expectKeys(t, s, want)
}

func TestRecentCountsDoNotReplaceThoseOfAnOlderVersion(t *testing.T) {
	s := open(t, t.TempDir())
	want := map[byte]string{}
	saveKeys(t, s, 0, 1, "later", want)
	saveKeys(t, s, 0, 40, "earlier", map[byte]string{})
	must(t, s.database.update(func(*bbolt.Tx) error { return nil })) // An older version writes without a look at the bucket.
	expectKeys(t, s, want)
	saveKeys(t, s, 100, 140, "new", want)
	saveKeys(t, s, 200, 201, "new", want)
	expectKeys(t, s, want)
}

func TestAnIncompleteRecentBatchIsDamage(t *testing.T) {
	s := open(t, t.TempDir())
	saveKeys(t, s, 0, 40, "a", map[byte]string{})
	must(t, s.update(func(tx *bbolt.Tx) error {
		b := tx.Bucket(recentName)
		return b.Put(number(1), b.Get(number(0))[:countKeySize+6])
	}))
	if err := s.LoadCounts(0, func(*Count) error { return nil }); err == nil || !strings.Contains(err.Error(), "quota.db is damaged") {
		t.Errorf("LoadCounts returned %v", err)
	}
}
