package books

import (
	"context"
	"time"

	"weir/internal/usage"
)

// Journal says which records of a journal a store has. Its JSON is a stored format.
type Journal struct {
	Gateway string      `json:"gateway"`
	Taken   [][2]uint64 `json:"taken"`            // the first and last number of each run, in order
	Ranges  []Range     `json:"ranges,omitempty"` // describe Taken, except what older versions took

	// Abridged marks a copy from which a handover has left out the hours of some days.
	Abridged bool `json:"abridged,omitempty"`
}

// Add notes the numbers from first to last, and reports whether any is new.
func (j *Journal) Add(first, last uint64) bool {
	added := Numbers{{first, last}}
	if len(added.Minus(j.Taken)) == 0 {
		return false
	}
	j.Taken = added.Plus(j.Taken)
	return true
}

// Journals are journals by name.
type Journals map[string]*Journal

// JournalsOf returns the records' journals, with nothing taken.
func JournalsOf(records []usage.Record) Journals {
	journals := Journals{}
	for _, r := range records {
		journals[r.Journal] = &Journal{Gateway: r.Gateway}
	}
	return journals
}

// Take notes the records as taken, and returns the sums of the new ones by hour.
func (js Journals) Take(records []usage.Record, zone *time.Location) map[Period]*usage.Adder {
	hours := map[Period]*usage.Adder{}
	for _, r := range records {
		j := js[r.Journal]
		if !j.Add(r.Number, r.Number) {
			continue
		}
		requests, _ := r.Requests()
		j.describe(Range{First: r.Number, Last: r.Number, From: r.Minute.Unix(), To: r.Minute.Unix(), Requests: requests})
		if len(r.Rows) == 0 {
			continue
		}
		p := Period{DayOf(r.Minute, zone), HourOf(r.Minute, zone)}
		if hours[p] == nil {
			hours[p] = new(usage.Adder)
		}
		hours[p].Add(r.Rows...)
	}
	return hours
}

// History is all that a store holds.
type History struct {
	Index
	Journals Journals
	Read     func(Period) (Sums, error)
}

// Importer is a store that can take over another's history.
type Importer interface {
	usage.Books
	// ID returns the name of the store. It fails if the store cannot be used now.
	ID(ctx context.Context) (string, error)
	// Import adds a history once. After an error, a call with the same history continues the work.
	Import(ctx context.Context, h History) error
}
