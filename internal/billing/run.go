package billing

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"sync"
	"time"

	"weir/internal/base/backoff"
	"weir/internal/config"
	"weir/internal/config/lint"
	"weir/internal/usage/invoice"
	"weir/internal/usage/report"
)

const (
	refreshEvery = 15 * time.Second
	inspectEvery = time.Hour
)

// Run keeps the copies of documents and the warnings up to date until ctx ends.
func (b *Biller) Run(ctx context.Context) {
	var conf *config.Config
	var others, inspected []string
	var refreshAt, inspectAt time.Time
	for ok := ctx.Err() == nil; ok; ok = backoff.Beat(ctx, 250*time.Millisecond) {
		edited := b.Config() != conf
		if edited || !slices.Equal(others, b.others()) || !time.Now().Before(refreshAt) {
			conf = b.Config()
			others = b.others()
			c := b.refresh(ctx)
			refreshAt = time.Now().Add(refreshEvery)
			documents := c.closingNames()
			for _, e := range c.prices {
				documents = append(documents, e.name)
			}
			documents = append(documents, b.DoubtCustomers(time.Now())) // look again when a doubt comes or goes
			if edited || !slices.Equal(inspected, documents) || !time.Now().Before(inspectAt) {
				inspected = documents
				inspectAt = time.Time{}
				if b.inspect(ctx, c, conf) == nil { // an outage of the usage store has its own warning
					inspectAt = time.Now().Add(inspectEvery)
				}
			}
		}
	}
}

// inspect looks for what makes the sum of this month or the last one wrong, while it is open.
func (b *Biller) inspect(ctx context.Context, c *catalog, conf *config.Config) error {
	current, err := b.versionOf(conf)
	if err != nil {
		return err
	}
	var doubts concerns
	for i, text := range lint.PolicyBillingWarnings(conf) {
		if conf.Policies[i].Mode == "off" {
			doubts.warn(text)
		}
	}
	for _, which := range []string{"last", ""} {
		q, err := invoice.Parse(b.schema(), url.Values{"month": {which}}, time.Now())
		if err != nil {
			return err
		}
		month := q.From.Format(monthLayout)
		if len(current.Prices) == 0 || len(c.closingsOf(month)) > 0 {
			continue
		}
		m, err := b.basisOf(ctx, c, q, false)
		if err != nil {
			return err
		}
		survey := sync.OnceValues(func() (Usage, error) { return b.Survey(ctx) })
		findings, err := m.lostPrices(ctx, survey, q)
		if err != nil && !errors.As(err, new(report.Invalid)) { // a month that is partly deleted has no invoices
			return err
		}
		verdict := "are wrong"
		if b.DoubtCustomers(q.To) != "" {
			verdict = "may be wrong"
		}
		for _, f := range slices.Concat(findings, m.planFindings(q)) {
			if f.wrongSum {
				doubts.addGap(wrongSum(f.Kind, f.fix, "the invoices for %s %s: %s", month, verdict, f.Detail))
			}
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.doubts = doubts
	return nil
}

// HandOver records the last edit, and has the other gateways copy what only this one has. Call it before leaving the cluster.
func (b *Biller) HandOver(ctx context.Context) {
	if names, _ := b.dir.Documents(ctx); len(names) > 0 || len(b.Config().AllPrices()) > 0 {
		b.refresh(ctx)
		b.spread(ctx)
	}
}
