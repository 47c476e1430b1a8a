// Package billing closes months, and says what else a reader of an invoice must know.
//
// A closed month and each version of the prices is a document that never changes. Its name describes it and holds its checksum.
// Every gateway copies all documents into its data directory, and into the database if there is one, so any copy restores the others.
//
// Closing adds one document, provided that no other was added since the invoices were numbered. The database decides that.
// Without one, the closing gateway holds a lease at every running gateway. Gateways that can't reach each other may still both
// close a month, if both are told to accept incomplete usage. Both documents are then kept, and the month says so.
package billing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// Usage is the fleet's usage as one survey found it. *report.View implements it.
type Usage interface {
	invoice.Books
	Scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error
	Check(ctx context.Context, q usage.Query) error
}

// Peers is the cluster.
type Peers interface {
	rpc.Server
	rpc.Caller
	Running() []string
}

// Database keeps documents for all gateways that share it. *pgbooks.Books implements it.
type Database interface {
	Documents(ctx context.Context) ([]string, error)
	Document(ctx context.Context, name string) ([]byte, error)
	PutDocument(ctx context.Context, name string, content []byte) error
	// AddDocument stores a document, unless there is one whose name has the prefix and is not known. The result says which.
	AddDocument(ctx context.Context, name string, content []byte, prefix string, known []string) (added bool, err error)
}

// Options connect a Biller to its gateway.
type Options struct {
	Gateway   string
	DataDir   string   // empty: none
	Database  Database // nil: none
	Peers     Peers
	Config    func() *config.Config // the active one, with the policies from the API
	Schema    func() report.Schema
	Customers *customer.Directory
	Survey    func(context.Context) (Usage, error)

	// DoubtCustomers says why Customers may lack a change from before a time, or returns "".
	DoubtCustomers func(until time.Time) string
	// SharesCustomers reports whether the gateway has a control store that other gateways can share.
	SharesCustomers func() bool
	// Announce gets the invoices of each month that this gateway closes.
	Announce func(context.Context, *invoice.Statement)
}

// Biller serves a gateway's invoices. It is safe for concurrent use.
type Biller struct {
	Options
	dir      *directory
	terms    atomic.Pointer[version] // of the last configuration that was asked about
	indexes  monthIndexes
	lease    lease
	copying  turn
	noting   turn   // guards recorded
	recorded string // the checksum of the last terms that are known to be stored

	mu       sync.Mutex
	troubles concerns // with the documents
	doubts   concerns // about open months
}

// New returns a biller that answers other gateways at once. It touches neither disk nor network.
func New(o Options) *Biller {
	b := &Biller{Options: o, dir: directoryIn(o.DataDir), copying: make(turn, 1), noting: make(turn, 1)}
	b.indexes = monthIndexes{building: make(turn, 1), maxBytes: maxIndexBytes}
	b.serve()
	return b
}

// turn is a mutex whose wait can be cancelled.
type turn chan struct{}

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t turn) release() { <-t }

const monthLayout = "2006-01"

// monthAfter returns the name of the month that is n months after another.
func monthAfter(month string, n int) string {
	start, _ := time.Parse(monthLayout, month) // names come from Format or parseEntry
	return start.AddDate(0, n, 0).Format(monthLayout)
}

// Invoices answers GET /api/v1/invoice: with the stored invoices of a closed month, or with a draft.
func (b *Biller) Invoices(ctx context.Context, params url.Values) (*invoice.Statement, error) {
	return invoice.Collect(func(visit func(invoice.Invoice)) (*invoice.Statement, error) {
		return b.EachInvoice(ctx, params, visit)
	})
}

// EachInvoice is Invoices for a caller that needn't hold them all. It visits them in order, and returns the rest of the statement.
// After an error, the invoices that it has visited must not be used.
func (b *Biller) EachInvoice(ctx context.Context, params url.Values, visit func(invoice.Invoice)) (*invoice.Statement, error) {
	currentPrices, err := strconv.ParseBool(cmp.Or(params.Get("current_prices"), "false"))
	if err != nil {
		return nil, report.Invalid("current_prices must be true or false")
	}
	params = maps.Clone(params)
	params.Del("current_prices")
	q, err := invoice.Parse(b.schema(), params, time.Now())
	if err != nil {
		return nil, err
	}
	c := b.refresh(ctx)
	if len(c.closingsOf(q.From.Format(monthLayout))) > 0 {
		if currentPrices {
			return nil, report.Invalid("the month is closed, so its prices can't change: omit --current-prices")
		}
		return b.stored(ctx, c, q, visit)
	}
	m, err := b.basisOf(ctx, c, q, currentPrices)
	if err != nil {
		return nil, err
	}
	d, err := b.draft(ctx, c, m, q, false, visit)
	if err != nil {
		return nil, err
	}
	if len(d.Totals) == 0 {
		d.PayerColumns = m.schema.By
	}
	return d.Statement, nil
}

// finding is a notice that may also make a statement incomplete.
type finding struct {
	invoice.Notice
	wrongSum bool
	fix      string // what to do
}

func notice(kind, format string, args ...any) finding {
	return finding{Notice: invoice.Notice{Kind: kind, Detail: fmt.Sprintf(format, args...)}}
}

func wrongSum(kind, fix, format string, args ...any) finding {
	f := notice(kind, format, args...)
	f.wrongSum = true
	f.fix = fix
	return f
}

// text returns the finding with what to do.
func (f finding) text() string {
	if f.fix == "" {
		return f.Detail
	}
	return f.Detail + ": " + f.fix
}

// The kinds of findings.
const (
	kindRepriced = "repriced"
	kindRenamed  = "renamed"
	kindUnits    = "units"
	kindPlan     = "plan"
	kindLate     = "late"
	kindShort    = "short"
	kindClosing  = "closing"
)

// tell adds findings to a statement: as a gap if the sum is wrong, otherwise as a notice.
func (b *Biller) tell(s *invoice.Statement, findings ...finding) {
	for _, f := range findings {
		if !f.wrongSum {
			s.Notices = append(s.Notices, invoice.Notice{Kind: f.Kind, Detail: f.text()})
			continue
		}
		s.Complete = false
		s.Gaps = append(s.Gaps, report.Gap{Gateway: b.Gateway, Kind: f.Kind, Detail: f.Detail, Fix: f.fix})
	}
}
