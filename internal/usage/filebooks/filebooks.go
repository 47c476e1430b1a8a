// Package filebooks keeps one gateway's usage in a file.
//
// Each hour and each day is one block of sums for each run of the gateway. Take only appends a small block, and every few minutes
// merges those into the large ones. A query reads both kinds.
package filebooks

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"weir/internal/files/store"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

const (
	fileName = "usage.db"
	version  = 2 // has parts, which version 1 would count twice when it merges blocks
	lost     = "this gateway's recorded usage will then be lost"

	// Take merges the recent blocks when they reach either bound.
	maxRecentBlocks = 300
	maxRecentBytes  = 4 << 20
)

// The tables. A span is its start and end, and a period is its day's span and its own. Numbers have 8 bytes, big endian.
const (
	merged   = "sums"     // period, part → block
	recent   = "recent"   // hour's period, serial number, part → block that neither the hour nor its day has yet
	folded   = "folded"   // day's span, and a part if only that one lacks the hours → nothing
	deleted  = "deleted"  // day's span → nothing
	journals = "journals" // name → books.Journal as JSON
)

const (
	spanKeySize   = 16
	periodKeySize = 32
	serialSize    = 8
)

func spanKey(s books.Span) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(s.Start)), uint64(s.End))
}

func spanOf(key []byte) books.Span {
	return books.Span{Start: int64(binary.BigEndian.Uint64(key)), End: int64(binary.BigEndian.Uint64(key[8:]))}
}

func periodKey(p books.Period) []byte { return append(spanKey(p.Day), spanKey(p.Span)...) }

func periodOf(key []byte) books.Period { return books.Period{Day: spanOf(key), Span: spanOf(key[16:])} }

// Books implements usage.Books and books.Inventory.
type Books struct {
	file    *store.Tables
	options books.Options
}

// Open opens or creates dir/usage.db.
func Open(dir string, options books.Options) (*Books, error) {
	file, err := openFile(filepath.Join(dir, fileName))
	if err != nil {
		return nil, err
	}
	return &Books{file: file, options: options}, nil
}

// Exist reports whether dir may have books. It is false only if they are certainly missing.
func Exist(dir string) bool { return exists(filepath.Join(dir, fileName)) }

func openFile(path string) (*store.Tables, error) {
	return store.OpenTablesUpTo(version, path, "usage store", lost)
}

// Close closes the file.
func (b *Books) Close() error { return b.file.Close() }

// Take implements usage.Sink.
func (b *Books) Take(_ context.Context, records []usage.Record) error {
	taken := books.JournalsOf(records)
	return b.file.Update(func(tx *store.Tx) error {
		if err := readJournals(tx, taken); err != nil {
			return err
		}
		var blocks, size int
		for _, block := range tx.Scan(recent, nil) {
			blocks, size = blocks+1, size+len(block)
		}
		for part := range taken {
			own := slices.DeleteFunc(slices.Clone(records), func(r usage.Record) bool { return r.Journal != part })
			for hour, sums := range taken.Take(own, b.options.Location()) {
				block := encode(sums.Rows())
				blocks++
				size += len(block)
				key := binary.BigEndian.AppendUint64(periodKey(hour), uint64(blocks))
				tx.Put(recent, append(key, part...), block)
			}
		}
		writeJournals(tx, taken)
		if blocks < maxRecentBlocks && size < maxRecentBytes {
			return nil
		}
		return merge(tx)
	})
}

func readJournals(tx *store.Tx, into books.Journals) error {
	for name, journal := range into {
		if text := tx.Get(journals, []byte(name)); text != nil {
			if err := json.Unmarshal(text, journal); err != nil {
				return fmt.Errorf("%s is damaged: journal %s: %w", fileName, name, err)
			}
		}
	}
	return nil
}

// merge adds the recent blocks to their hours and days.
func merge(tx *store.Tx) error {
	r := newReader(nil)
	for part, periods := range periodsByPart(tx, recent) {
		for _, p := range periods {
			sums := books.Sums{}
			if err := r.read(tx, p, only(part), sums); err != nil {
				return err
			}
			tx.Put(merged, mergedKey(p, part), encode(sums.Rows()))
		}
	}
	tx.Delete(recent, nil)
	return nil
}

// read adds a period's blocks of the selected parts to sums.
func (r reader) read(tx *store.Tx, p books.Period, selected selection, sums books.Sums) error {
	prefixes := map[string][]byte{merged: periodKey(p), recent: periodKey(p)}
	if p.IsDay() {
		prefixes[recent] = spanKey(p.Day)
	}
	for table, prefix := range prefixes {
		for key, block := range tx.Scan(table, prefix) {
			if !selected(partOf(table, key)) {
				continue
			}
			if err := r.add(sums, block); err != nil {
				return err
			}
		}
	}
	return nil
}

// periods returns the hours and days that the tables' blocks count in.
func periods(tx *store.Tx, tables ...string) (list []books.Period) {
	seen := map[books.Period]bool{}
	for _, table := range tables {
		for key := range tx.Scan(table, nil) {
			own := periodOf(key)
			for _, p := range [...]books.Period{own.WholeDay(), own} {
				if !seen[p] {
					seen[p], list = true, append(list, p)
				}
			}
		}
	}
	return list
}

// foldedDays returns the days whose hours any of the selected parts lacks.
func foldedDays(tx *store.Tx, selected selection) map[books.Span]bool {
	days := map[books.Span]bool{}
	for key := range tx.Scan(folded, nil) {
		if part := string(key[spanKeySize:]); part == "" || selected(part) {
			days[spanOf(key)] = true
		}
	}
	return days
}

func index(tx *store.Tx, selected selection) books.Index {
	x := books.Index{Periods: periods(tx, merged, recent), Folded: foldedDays(tx, selected)}
	for key := range tx.Scan(deleted, nil) {
		x.DeletedBefore = max(x.DeletedBefore, spanOf(key).End)
	}
	return x
}

// Query implements usage.Books. It returns a *books.RangeError if no exact answer exists.
func (b *Books) Query(ctx context.Context, q usage.Query) (answer []usage.Sum, err error) {
	err = b.file.View(func(tx *store.Tx) error {
		selected := except(q.Skip)
		plan, err := index(tx, selected).Plan(q, b.options.Location())
		if err != nil {
			return err
		}
		r := newReader(&q)
		for start, periods := range plan {
			sums := books.Sums{}
			for _, p := range periods {
				if err := cmp.Or(ctx.Err(), r.read(tx, p, selected, sums)); err != nil {
					return err
				}
				if len(answer)+len(sums) > books.MaxSums {
					return books.ErrTooMany
				}
			}
			answer = sums.AppendTo(answer, start)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return answer, nil
}

// Fold implements usage.Books.
func (b *Books) Fold(_ context.Context, now time.Time) error {
	return b.file.Update(func(tx *store.Tx) error {
		if err := merge(tx); err != nil {
			return err
		}
		for _, p := range periods(tx, merged) {
			switch fold, expire := b.options.Due(p.Day, now); {
			case expire:
				tx.Delete(merged, periodKey(p))
				tx.Delete(folded, spanKey(p.Day))
				tx.Put(deleted, spanKey(p.Day), nil)
			case fold && !p.IsDay():
				tx.Delete(merged, periodKey(p))
				tx.Put(folded, spanKey(p.Day), nil)
			}
		}
		return nil
	})
}
