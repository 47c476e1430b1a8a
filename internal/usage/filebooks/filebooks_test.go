package filebooks

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"weir/internal/files/store"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

var (
	december = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	row      = usage.Row{Key: usage.Key{Payer: "tenant=acme", Route: "api"},
		Counts: usage.Counts{Requests: 1, Refused: 2, Errors: 3, Units: 4, BytesIn: 5, BytesOut: 6, Time: 7}}
)

// hourly returns a record for each of December's first n hours.
func hourly(n int, rows ...usage.Row) (records []usage.Record) {
	for i := range n {
		records = append(records, usage.Record{Journal: "a", Number: uint64(i + 1), Minute: december.Add(time.Duration(i) * time.Hour), Rows: rows})
	}
	return records
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, content []byte) *Books {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, fileName), content, 0o600))
	b, err := Open(dir, books.Options{})
	must(t, err)
	t.Cleanup(func() { b.Close() })
	return b
}

// The sample has taken hourly(50, row). Its first day is deleted, its second is folded, and its last record is not merged.
func TestFormat1(t *testing.T) {
	packed, err := os.ReadFile("testdata/usage-1.db.gz")
	must(t, err)
	unpacker, err := gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	sample, err := io.ReadAll(unpacker)
	must(t, err)

	b := open(t, sample)
	must(t, b.Take(t.Context(), hourly(51, row)))
	q := usage.Query{From: december.AddDate(0, 0, 1), To: december.AddDate(0, 1, 0), By: []string{"tenant", "route"}}
	want := usage.Sum{Key: row.Key}
	for range 51 - 24 {
		want.Add(row.Counts)
	}
	if got, err := b.Query(t.Context(), q); !slices.Equal(got, []usage.Sum{want}) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	if _, err := open(t, bytes.ReplaceAll(sample, []byte("acme"), []byte("acne"))).Query(t.Context(), q); !errors.Is(err, errDamaged) {
		t.Errorf("a changed byte: %v", err)
	}
}

func TestBounds(t *testing.T) {
	b, rows := open(t, nil), slices.Repeat([]usage.Row{row}, books.MaxSums/maxRecentBlocks+1)
	for i := range rows {
		rows[i].Route = fmt.Sprint(i)
	}
	must(t, b.Take(t.Context(), hourly(maxRecentBlocks, rows...)))
	must(t, b.file.View(func(tx *store.Tx) error {
		if len(periods(tx, recent)) > 0 {
			return errors.New("the recent blocks were not merged")
		}
		return nil
	}))
	if _, err := b.Query(t.Context(), usage.Query{From: december, To: december.AddDate(0, 1, 0), By: []string{"hour", "route"}}); !errors.Is(err, books.ErrTooMany) {
		t.Errorf("a huge answer: %v", err)
	}
}
