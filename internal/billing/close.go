package billing

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"weir/internal/usage"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

// Order asks to close a month.
type Order struct {
	Month           string // such as 2026-12, or last
	Early           bool   // the month need not be over
	AllowIncomplete bool
	CurrentPrices   bool // A month that has ended gets today's prices.
	Resend          bool // A month that is closed already is announced again.
	By, Note        string
}

// Refusal says why a month can't be closed as it is.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const (
	maxReasons  = 10 // gaps that a Refusal lists
	maxAttempts = 20 // to number a month while others are being closed
)

// Close stores a month's invoices under their numbers, and returns them. For a closed month it only returns them.
func (b *Biller) Close(ctx context.Context, o Order) (*invoice.Statement, error) {
	if o.Month == "" {
		return nil, report.Invalid("specify the month to close, such as 2026-12 or `last`")
	}
	q, err := invoice.Parse(b.schema(), url.Values{"month": {o.Month}}, time.Now())
	if err != nil {
		return nil, err
	}
	for range maxAttempts {
		c := b.refresh(ctx)
		if len(c.closingsOf(q.From.Format(monthLayout))) > 0 {
			s, err := invoice.Collect(func(visit func(invoice.Invoice)) (*invoice.Statement, error) { return b.stored(ctx, c, q, visit) })
			if err == nil && o.Resend {
				b.Announce(ctx, s)
			}
			return s, err
		}
		if s, err := b.tryClose(ctx, c, q, o); !errors.Is(err, errOvertaken) {
			return s, err
		}
	}
	return nil, fmt.Errorf("%w (%d attempts): try closing the month again", errOvertaken, maxAttempts)
}

var errOvertaken = errors.New("another month was closed concurrently")

func (b *Biller) tryClose(ctx context.Context, c *catalog, q usage.Query, o Order) (*invoice.Statement, error) {
	month := q.From.Format(monthLayout)
	if err := b.mayClose(c, q, o); err != nil {
		return nil, err
	}
	m, err := b.basisOf(ctx, c, q, o.CurrentPrices)
	if err != nil {
		return nil, err
	}
	if len(m.terms().Prices) == 0 {
		return nil, Refusal(month + " had no prices when it ended, so it would be closed without invoices: pass --current-prices")
	}
	invoices := []invoice.Invoice{}
	d, err := b.draft(ctx, c, m, q, true, func(in invoice.Invoice) { invoices = append(invoices, in) })
	if err != nil {
		return nil, err
	}
	d.Invoices = invoices
	if !d.Complete && !o.AllowIncomplete {
		return nil, refuseIncomplete(month, d.Gaps)
	}

	first := c.nextNumber()
	at := time.Now().Truncate(time.Millisecond)
	due := at.In(q.From.Location()).AddDate(0, 0, m.conf.Invoices.DueDays).Format(time.DateOnly)
	for i := range d.Invoices {
		d.Invoices[i].Due = due
		d.Invoices[i].Number = fmt.Sprintf("%s-%06d", month, first+int64(i))
	}
	d.Closing = &invoice.Closing{At: at.In(q.From.Location()), By: o.By, Note: o.Note, Prices: d.prices}
	d.header.Statement = *d.Statement
	d.header.Statement.Invoices = nil
	content, err := encode(ctx, d.header, d.Invoices)
	if err != nil {
		return nil, err
	}
	if len(content) > maxDocument {
		return nil, Refusal(fmt.Sprintf("the invoices for %s exceed %d MiB when compressed", month, maxDocument>>20))
	}
	name := closedName(month, first, len(d.Invoices), at, content)
	if err := b.commit(ctx, c, name, content, o.AllowIncomplete); err != nil {
		return nil, err
	}

	held := b.spread(context.WithoutCancel(ctx))
	b.Announce(ctx, d.Statement)
	for _, gateway := range slices.Sorted(maps.Keys(held)) {
		if b.Database == nil && !slices.Contains(held[gateway], name) {
			b.tell(d.Statement, notice(kindClosing,
				"%s has no copy of these invoices yet: it is not responding, is out of disk space, or has no data_dir", gateway))
		}
	}
	return d.Statement, nil
}

func (b *Biller) mayClose(c *catalog, q usage.Query, o Order) error {
	month := q.From.Format(monthLayout)
	now := time.Now()
	switch {
	case b.Database == nil && b.dir.path == "":
		return Refusal("this gateway can't store invoices: set node.data_dir or usage.postgres")
	case len(b.Config().AllPrices()) == 0:
		return Refusal("this gateway has no prices, so the month would be closed without invoices: add a `prices` section, or give a plan a fee")
	case now.Before(q.To) && !o.Early:
		return Refusal(fmt.Sprintf("%s is not over until %s: wait, or pass --early to bill the remaining usage on the next invoice",
			month, q.To.Format(time.RFC3339)))
	case now.Before(q.From) && len(c.closingsOf(monthAfter(month, -1))) == 0:
		return Refusal(fmt.Sprintf("%s has not started, and the previous month is still open: check that you specified the right month", month))
	}
	return nil
}

func refuseIncomplete(month string, gaps []report.Gap) error {
	lines := []string{month + " is incomplete, so amounts may be wrong: fix the cause, or pass --allow-incomplete"}
	for _, g := range gaps[:min(len(gaps), maxReasons)] {
		lines = append(lines, fmt.Sprintf("incomplete: %s (%s): %s", g.Gateway, g.Kind, g.Detail))
		if g.Fix != "" {
			lines = append(lines, "  to fix: "+g.Fix)
		}
	}
	if len(gaps) > maxReasons {
		lines = append(lines, fmt.Sprintf("incomplete: %d more; run weir invoice to list them all", len(gaps)-maxReasons))
	}
	return Refusal(strings.Join(lines, "\n"))
}

// commit adds a closed month, or returns errOvertaken if the fleet has other closed months than those of c.
func (b *Biller) commit(ctx context.Context, c *catalog, name string, content []byte, lenient bool) error {
	began := time.Now()
	release, err := b.takeLeases(ctx, lenient || b.Database != nil)
	defer release()
	if err != nil {
		return err
	}
	now := b.look(ctx)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case len(now.failures) > 0 && !lenient:
		return fmt.Errorf("looking for closed months: %w", now.failures[0])
	case !slices.Equal(now.closingNames(), c.closingNames()), time.Since(began) > leaseTime/2:
		return errOvertaken
	case b.Database == nil:
		if err := b.dir.PutDocument(ctx, name, content); err != nil {
			return fmt.Errorf("storing the invoices: %w", err)
		}
		return nil
	}
	added, err := b.Database.AddDocument(ctx, name, content, closedPrefix, c.closingNames())
	if err != nil {
		return fmt.Errorf("storing the invoices: %w; the month may or may not be closed, so close it again", err)
	}
	if !added {
		return errOvertaken
	}
	_ = b.dir.PutDocument(ctx, name, content) // the next refresh tries again, and warns
	return nil
}
