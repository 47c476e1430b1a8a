// Package usage counts what each payer uses, and says what the books that keep those counts must do.
//
// A Meter sums requests in memory. Its sums become numbered Records, which go to a journal on disk and from there to each Sink.
// A sink may be handed a record again, and recognizes it by its journal and number. docs/adr/025-usage.md has the reasons.
package usage

import (
	"context"
	"iter"
	"math"
	"strings"
	"time"
)

// Counts is what some requests used.
type Counts struct {
	Requests int64 // admitted
	Refused  int64 // turned away by the gateway; not among Requests
	Errors   int64 // admitted, and failed; among Requests
	Units    int64
	BytesIn  int64
	BytesOut int64
	Time     time.Duration // the sum of the admitted requests' durations
}

// Add adds o to c.
func (c *Counts) Add(o Counts) {
	c.Requests += o.Requests
	c.Refused += o.Refused
	c.Errors += o.Errors
	c.Units += min(o.Units, math.MaxInt64-c.Units) // a cost may come from a client, and must not wrap around
	c.BytesIn += o.BytesIn
	c.BytesOut += o.BytesOut
	c.Time += min(o.Time, math.MaxInt64-c.Time) // 3,600 open connections reach that in a month
}

// Key says whose counts a row holds. A request counts once under the empty Policy, which has the totals,
// and once under each policy that charged or refused it. A model call also has rows for its tokens; see [TokenKind.Row].
type Key struct {
	Payer  Payer
	Route  string
	Policy string // in a Record it may be a list; see Policies
}

// PolicySeparator joins a list of policies. No policy has it in its name.
const PolicySeparator = ","

// Policies yields the policies that a row counts under. Most requests count the same under all of theirs, so one row stands for
// several until a Tally or an Adder sums it: ",a,b" is the totals, policy a and policy b.
func (k *Key) Policies() iter.Seq[string] { return strings.SplitSeq(k.Policy, PolicySeparator) }

// Row is a key with its counts.
type Row struct {
	Key
	Counts
}

// Record is what one gateway adds to one minute. A minute usually has many records.
type Record struct {
	Gateway string
	// Journal is a random name for a series of numbers. Each start of a gateway begins a new series,
	// so a copied or restored data_dir never reuses a number.
	Journal string
	Number  uint64    // rises from 1 within Journal; a sink may first see any number
	Minute  time.Time // its start, in UTC
	Rows    []Row     // their keys may overlap
}

// Requests returns how many requests the record has admitted, and how many of them it counts as Overflow.
func (r *Record) Requests() (all, overflow int64) {
	for i := range r.Rows {
		row := &r.Rows[i]
		if row.Policy != "" && !strings.HasPrefix(row.Policy, PolicySeparator) {
			continue // not among the totals
		}
		all += row.Requests
		if strings.HasSuffix(string(row.Payer), "="+Overflow) {
			overflow += row.Requests
		}
	}
	return all, overflow
}

// Sink takes records.
type Sink interface {
	// Take stores the records durably, or returns an error. They may be of several journals, and are in order within each.
	// After any doubt they are handed over again, perhaps with others: the sink skips those that it has.
	// It must not keep their Rows.
	Take(ctx context.Context, records []Record) error
}

// Books keep sums by the hour, and the last Number of each Journal in the same transaction. They are safe for concurrent use.
type Books interface {
	Sink
	// Query returns the sums that q asks for, in no particular order.
	Query(ctx context.Context, q Query) ([]Sum, error)
	// Fold turns old hours into days, and deletes old days.
	Fold(ctx context.Context, now time.Time) error
	Close() error
}

// The names that a Query knows beside those of the payer's dimensions.
const (
	ByPayer  = "payer" // all of the payer's dimensions; only in By
	ByRoute  = "route"
	ByPolicy = "policy"
	ByHour   = "hour" // only in By
	ByDay    = "day"  // only in By
)

// Query asks the books for sums. If neither By nor Where names ByPolicy, it reads only the totals. Otherwise it reads only the policies' rows.
type Query struct {
	From, To time.Time         // To is excluded
	By       []string          // what the sums are grouped by
	Where    map[string]string // values as they are stored; a dimension that a payer lacks is ""
	// Among lists the wanted values of some dimensions in By, to save work. The answer may have other values too.
	Among map[string][]string `json:",omitempty"`
	// Skip names the parts of a file to leave out, because another store has them too.
	Skip []string `json:",omitempty"`
}

// Sum is one line of an answer. What the query does not group by is zero, and Payer has only the dimensions that it groups by.
type Sum struct {
	Key
	Start time.Time // of the hour or day, in UTC
	Counts
}
