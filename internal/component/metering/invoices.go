package metering

import (
	"context"
	"net/url"
	"time"

	"weir/internal/api"
	"weir/usage"
	"weir/usage/books"
	"weir/usage/invoice"
)

func (m *Metering) invoiceRoutes() []api.Route {
	return []api.Route{api.HandleReport(api.GetInvoices, m.invoices)}
}

func (m *Metering) invoices(ctx context.Context, params url.Values) (*invoice.Statement, error) {
	schema := m.schema()
	prices := m.gateway.Snapshot().Conf.Prices
	now := time.Now()
	q, err := invoice.Parse(schema, params, now)
	if err != nil {
		return nil, err
	}
	view, err := m.reader.Survey(ctx)
	if err != nil {
		return nil, err
	}
	if err := view.Check(ctx, q); err != nil {
		return nil, err
	}
	return invoice.Make(ctx, view, prices, schema, q, now)
}

func (m *Metering) scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	kept, err := m.recorder.Books()
	if err != nil {
		return err
	}
	return kept.(books.Scanner).Scan(ctx, q, visit)
}
