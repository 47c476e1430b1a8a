package report

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"weir/usage"
)

// Round is how long callers share a survey and its answers.
const Round = 2 * time.Second

// What callers may ask of one gateway.
const (
	roundQueries  = 40 // different questions in a round
	payerQueries  = 4  // of those, from one payer
	payerAnswers  = 40 // requests in a round from one payer
	callerRows    = 2000
	callerDays    = 366
	callerTimeout = 10 * time.Second
)

// ErrBusy asks a caller to come back after a Round.
var ErrBusy = errors.New("too many questions about usage")

// Callers shows payers their own usage. However many ask, it runs one query at a time. It is safe for concurrent use.
type Callers struct {
	reader *Reader
	seat   chan struct{}

	mu    sync.Mutex
	round *round
}

type round struct {
	end     time.Time
	view    *View // belongs to the holder of the seat
	queries int
	payers  map[usage.Payer]*asker
}

type asker struct {
	answers int
	reports map[string]func() (*Report, error) // by question
}

// NewCallers returns Callers that read through r.
func NewCallers(r *Reader) *Callers {
	return &Callers{reader: r, seat: make(chan struct{}, 1), round: new(round)}
}

// Report answers the payer with these clear values. It ignores parameters other than month, from, to and by.
// The report names no gateways, and must not be changed.
func (c *Callers) Report(ctx context.Context, payer map[string]string, params url.Values) (*Report, error) {
	schema, asked := c.reader.local.Schema(), maps.Clone(params)
	maps.DeleteFunc(asked, func(name string, _ []string) bool { return !slices.Contains(parameters, name) })
	q, err := schema.Parse(asked, time.Now())
	switch {
	case err != nil:
		return nil, err
	case len(schema.strangers(q)) > 0:
		return nil, Invalid("by takes route, policy, hour and day")
	case q.To.Sub(q.From) > callerDays*24*time.Hour:
		return nil, Invalid(fmt.Sprintf("ask for at most %d days", callerDays))
	}
	for _, name := range schema.By {
		q.Where[name] = schema.Stored(name, payer[name])
	}
	if report := c.admit(ctx, q); report != nil {
		return report()
	}
	return nil, ErrBusy
}

// admit returns the function that answers q once for the whole round, or nil if the round is full.
func (c *Callers) admit(ctx context.Context, q usage.Query) func() (*Report, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); !now.Before(c.round.end) {
		c.round = &round{end: now.Add(Round), payers: map[usage.Payer]*asker{}}
	}
	r, payer, question := c.round, usage.NewPayer(q.Where), fmt.Sprint(q.From.Unix(), q.To.Unix(), q.By)
	a := r.payers[payer]
	if a == nil {
		a = &asker{reports: map[string]func() (*Report, error){}}
	}
	if a.answers++; a.answers > payerAnswers {
		return nil
	}
	if a.reports[question] == nil && r.queries < roundQueries && len(a.reports) < payerQueries {
		r.queries++
		r.payers[payer], a.reports[question] = a, sync.OnceValues(func() (*Report, error) { return c.read(ctx, r, q) })
	}
	return a.reports[question]
}

func (c *Callers) read(ctx context.Context, r *round, q usage.Query) (_ *Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, callerTimeout)
	defer cancel()
	select {
	case c.seat <- struct{}{}:
		defer func() { <-c.seat }()
	case <-time.After(Round):
		return nil, ErrBusy
	}
	if r.view == nil {
		if r.view, err = c.reader.Survey(ctx); err != nil {
			return nil, err
		}
	}
	report, err := r.view.Report(ctx, q)
	if err != nil {
		return nil, err
	}
	if len(report.Rows) > callerRows {
		return nil, Invalid(fmt.Sprintf("the answer has more than %d rows: ask for a shorter time, or group by less", callerRows))
	}
	report.Coverage = Coverage{Complete: report.Complete}
	return report, nil
}
