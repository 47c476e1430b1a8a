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

	"weir/internal/usage"
)

// Round is how long callers share a survey and its answers.
const Round = 2 * time.Second

// What callers may ask of one gateway.
const (
	roundQueries   = 250  // of the usage store in a round
	roundQuestions = 2000 // different questions in a round
	payerQueries   = 4    // of those, from one payer
	payerAnswers   = 40   // requests in a round from one payer
	batchPayers    = 250  // that share a query
	seatTimeout    = 5 * time.Second
	callerRows     = 2000
	callerDays     = 366
	callerTimeout  = 10 * time.Second
)

const customerDimension = "customer"

// ErrBusy asks a caller to come back after a Round.
var ErrBusy = errors.New("too many usage queries")

// Callers shows payers their own usage. However many ask, it runs one query at a time.
// Payers that wait with the same question share the next query. It is safe for concurrent use.
type Callers struct {
	reader *Reader
	seat   chan struct{}

	mu    sync.Mutex
	round *round
}

type round struct {
	end       time.Time
	view      *View // belongs to the holder of the seat
	queries   int
	questions int
	payers    map[usage.Payer]*asker
	waiting   map[string]*batch // that more payers can join, by question
}

type asker struct {
	answers int
	batches map[string]*batch // by question
}

// batch is one question of several payers.
type batch struct {
	query  usage.Query // without Where
	by     []string    // the payers' dimensions
	payers []usage.Payer

	done     chan struct{} // closed when outcomes is set
	outcomes map[usage.Payer]outcome
}

type outcome struct {
	report *Report
	err    error
}

// NewCallers returns Callers that read through r.
func NewCallers(r *Reader) *Callers {
	return &Callers{reader: r, seat: make(chan struct{}, 1), round: new(round)}
}

// Report answers the payer with these clear values. It ignores parameters other than month, from, to and by.
// A payer that names a customer gets that customer's usage under all values of the dimensions that it leaves out.
// Any payer may leave out the schema's Items.
// The report names no gateways, and must not be changed.
func (c *Callers) Report(ctx context.Context, payer map[string]string, params url.Values) (*Report, error) {
	schema, asked := c.reader.local.Schema(), maps.Clone(params)
	maps.DeleteFunc(asked, func(name string, _ []string) bool { return !slices.Contains(parameters, name) })
	q, err := schema.Parse(asked, time.Now())
	switch {
	case err != nil:
		return nil, err
	case len(schema.strangers(q)) > 0:
		return nil, Invalid("the `by` parameter accepts only route, policy, hour and day")
	case q.To.Sub(q.From) > callerDays*24*time.Hour:
		return nil, Invalid(fmt.Sprintf("the time range can be at most %d days", callerDays))
	}
	isCustomer := payer[customerDimension] != "" && slices.Contains(schema.By, customerDimension)
	by := slices.DeleteFunc(slices.Clone(schema.By), func(name string) bool {
		_, given := payer[name]
		return !given && (isCustomer || slices.Contains(schema.Items, name))
	})
	for _, name := range by {
		q.Where[name] = schema.Stored(name, payer[name])
	}
	b := c.admit(ctx, q, by)
	if b == nil {
		return nil, ErrBusy
	}
	<-b.done
	own := b.outcomes[usage.NewPayer(q.Where)]
	return own.report, own.err
}

// admit returns the batch that answers q once for the whole round, or nil if the round is full.
func (c *Callers) admit(ctx context.Context, q usage.Query, by []string) *batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); !now.Before(c.round.end) {
		c.round = &round{end: now.Add(Round), payers: map[usage.Payer]*asker{}, waiting: map[string]*batch{}}
	}
	r := c.round
	payer := usage.NewPayer(q.Where)
	question := fmt.Sprint(q.From.Unix(), q.To.Unix(), q.By, by)
	a := r.payers[payer]
	if a == nil {
		a = &asker{batches: map[string]*batch{}}
	}
	a.answers++
	if a.answers > payerAnswers {
		return nil
	}
	if b := a.batches[question]; b != nil {
		return b
	}
	if len(a.batches) >= payerQueries || r.questions >= roundQuestions {
		return nil
	}
	b := r.waiting[question]
	if b == nil || len(b.payers) >= batchPayers {
		if r.queries >= roundQueries {
			return nil
		}
		r.queries++
		b = &batch{query: usage.Query{From: q.From, To: q.To, By: q.By}, by: by, done: make(chan struct{})}
		go func() { // its callers wait for it
			defer close(b.done)
			b.outcomes = c.read(ctx, r, question, b)
		}()
		r.waiting[question] = b
	}
	b.payers = append(b.payers, payer)
	a.batches[question] = b
	r.payers[payer] = a
	r.questions++
	return b
}

// read waits for the seat, and answers the payers that have joined the batch by then.
func (c *Callers) read(ctx context.Context, r *round, question string, b *batch) map[usage.Payer]outcome {
	ctx, cancel := context.WithTimeout(ctx, callerTimeout)
	defer cancel()
	var err error
	select {
	case c.seat <- struct{}{}:
		defer func() { <-c.seat }()
	case <-time.After(seatTimeout):
		err = ErrBusy
	}
	if err == nil && r.view == nil {
		r.view, err = c.reader.survey(ctx, false)
	}
	c.mu.Lock()
	if r.waiting[question] == b {
		delete(r.waiting, question)
	}
	c.mu.Unlock()

	outcomes := map[usage.Payer]outcome{}
	if err == nil {
		b.answer(ctx, r.view, b.payers, outcomes)
		return outcomes
	}
	for _, payer := range b.payers {
		outcomes[payer] = outcome{err: err}
	}
	return outcomes
}

// answer fills in the outcomes of some payers. If their query is refused, it halves them: one payer's size must not fail the others.
func (b *batch) answer(ctx context.Context, view *View, payers []usage.Payer, into map[usage.Payer]outcome) {
	q := b.queryFor(payers)
	all, err := view.Report(ctx, q)
	if half := len(payers) / 2; half > 0 && errors.As(err, new(Invalid)) {
		b.answer(ctx, view, payers[:half], into)
		b.answer(ctx, view, payers[half:], into)
		return
	}
	if err != nil {
		for _, payer := range payers {
			into[payer] = outcome{err: err}
		}
		return
	}
	added := len(q.By) - len(b.query.By)
	rows := map[usage.Payer][]Row{}
	for _, row := range all.Rows {
		payer := payers[0]
		if len(payers) > 1 {
			payer = b.payerOf(row)
		}
		rows[payer] = append(rows[payer], Row{columns: row.columns[added:], cells: row.cells[added:]})
	}
	for _, payer := range payers {
		if len(rows[payer]) > callerRows {
			into[payer] = outcome{err: errCallerRows}
			continue
		}
		into[payer] = outcome{report: &Report{
			From:     all.From,
			To:       all.To,
			By:       all.By[added:],
			Rows:     append([]Row{}, rows[payer]...),
			Coverage: Coverage{Complete: all.Complete},
		}}
	}
}

var errCallerRows = Invalid(fmt.Sprintf("the result has more than %d rows: shorten the time range, or group by fewer dimensions", callerRows))

// queryFor returns the batch's query for some payers. For several, it first groups by the dimensions that the question leaves out.
func (b *batch) queryFor(payers []usage.Payer) usage.Query {
	q := b.query
	if len(payers) == 1 {
		q.Where = map[string]string{}
		for _, name := range b.by {
			q.Where[name] = payers[0].Get(name)
		}
		return q
	}
	q.Among = map[string][]string{}
	for _, name := range b.by {
		for _, payer := range payers {
			q.Among[name] = append(q.Among[name], payer.Get(name))
		}
		if !slices.Contains(q.By, name) {
			q.By = append([]string{name}, q.By...)
		}
	}
	return q
}

// payerOf returns whose a row of several payers is.
func (b *batch) payerOf(row Row) usage.Payer {
	values := map[string]string{}
	for _, name := range b.by {
		values[name] = row.cells[slices.Index(row.columns, name)]
	}
	return usage.NewPayer(values)
}
