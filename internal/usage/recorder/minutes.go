package recorder

import (
	"context"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/journal"
)

// Minutes adds a sink that gets one record for each minute that has ended, with sorted rows of one policy each.
// Close ends the current minute.
//
// After an error or a crash, take gets the same record again, with the same Journal and Number.
// A gateway that restarts within a minute gives two records for it, which add up.
func (r *Recorder) Minutes(name string, take func(context.Context, usage.Record) error) (remove func()) {
	d := r.deliver(name, &r.ended, func(ctx context.Context, from *journal.Reader, entries []journal.Entry) (*journal.Entry, error) {
		minute, last, err := r.sumMinute(from, entries)
		if err != nil || last == nil {
			return nil, err
		}
		writing, cancel := context.WithTimeout(ctx, flushEvery)
		defer cancel()
		r.journal.Flush(writing) // so that a crash cannot shorten a minute that is published
		return last, take(ctx, minute)
	})
	return func() { r.remove(d) }
}

// endMinute makes all records so far due for the sinks that take minutes.
func (r *Recorder) endMinute(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, d := range r.deliveries {
		if d.backlog().Pending == 0 {
			d.mu.Lock()
			d.upToDate = now
			d.mu.Unlock()
		}
	}
	r.ended.Store(r.last.Load())
}

// sumMinute sums the consecutive records that have the minute of the first. last is nil if that minute is still being counted.
func (r *Recorder) sumMinute(from *journal.Reader, entries []journal.Entry) (sum usage.Record, last *journal.Entry, err error) {
	d, rows := acquireDecoder(), usage.Adder{}
	defer d.release()
	if sum, err = d.record(entries[0]); err != nil || sum.Journal == r.journal.Series() && sum.Minute.Unix() == r.minute.Load() {
		return sum, nil, err
	}
	for len(entries) > 0 {
		d.rows = d.rows[:0]
		record, err := d.record(entries[0])
		if err != nil || !record.Minute.Equal(sum.Minute) {
			break // the next call begins there
		}
		rows.Add(record.Rows...)
		if last, entries = &entries[0], entries[1:]; len(entries) == 0 {
			if entries, err = from.After(*last); err != nil {
				return sum, nil, err
			}
		}
	}
	sum.Rows = usage.Sort(rows.Rows())
	return sum, last, nil
}
