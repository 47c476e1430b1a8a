package recorder

import (
	"context"
	"log/slog"
	"math"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/journal"
)

// Run returns the name of the journal that this process writes.
func (r *Recorder) Run() string { return r.journal.Series() }

// SetRetain sets how long the journal keeps records that the sinks have taken.
func (r *Recorder) SetRetain(d time.Duration) { r.journal.SetRetain(d) }

// Retained returns the first and last number of the records that Resend can send, by journal.
func (r *Recorder) Retained() map[string][2]uint64 {
	if r.books == nil {
		return nil
	}
	return r.books.reader.Retained()
}

// Waiting returns the journals that have records which the usage store has yet to take.
func (r *Recorder) Waiting() []string {
	if r.books == nil {
		return nil
	}
	return r.books.reader.Waiting()
}

// Resend has the next delivery hand the usage store a journal's records again, from that number on.
func (r *Recorder) Resend(journal string, number uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.resend == nil {
		r.resend = map[string]uint64{}
	}
	r.resend[journal] = number
}

// rewind carries out the calls of Resend. It runs between deliveries, whose acknowledgement would undo it.
func (r *Recorder) rewind() {
	r.mu.Lock()
	resend := r.resend
	r.resend = nil
	r.mu.Unlock()
	for name, number := range resend {
		r.books.reader.RewindTo(name, number)
	}
}

// Drain hands to a sink all records of the journal in dir, which no gateway may be using. It deletes them from there.
func Drain(ctx context.Context, dir string, to usage.Sink, log *slog.Logger) error {
	j := journal.New(journal.Options{Dir: dir, MaxBytes: math.MaxInt64, Log: log})
	reader := j.Reader("drain")
	j.Start()
	defer func() { _ = j.Close(context.WithoutCancel(ctx)) }() // nothing was appended
	<-j.Loaded()
	for ctx.Err() == nil {
		entries, err := reader.Read()
		if len(entries) == 0 {
			return err
		}
		if err := send(ctx, to, entries); err != nil {
			return err
		}
		reader.Ack(entries[len(entries)-1])
	}
	return ctx.Err()
}

// send decodes entries, and hands them to a sink.
func send(ctx context.Context, to usage.Sink, entries []journal.Entry) (err error) {
	d := acquireDecoder()
	defer d.release()
	records := make([]usage.Record, len(entries))
	for i, e := range entries {
		if records[i], err = d.record(e); err != nil {
			return err
		}
	}
	return to.Take(ctx, records)
}
