package metering

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"weir/internal/admin/api"
	"weir/internal/app/component"
	"weir/internal/billing"
	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/fleet"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/invoice"
)

// handOverTimeout is the longest that a stop waits for the other gateways to copy the closed months.
const handOverTimeout = 2 * time.Second

func (m *Metering) newBiller(f *fleet.Fleet) *billing.Biller {
	o := billing.Options{
		Gateway:   m.process.Conf.Node.Name,
		DataDir:   m.process.Conf.Node.DataDir,
		Peers:     f,
		Customers: m.gateway.Customers,
		Config:    func() *config.Config { return m.gateway.Snapshot().Conf },
		Schema:    m.schema,
		Survey:    func(ctx context.Context) (billing.Usage, error) { return m.reader.Survey(ctx) },

		DoubtCustomers:  func(until time.Time) string { return m.DoubtCustomers(until) },
		SharesCustomers: func() bool { return m.SharesCustomers() },
		Announce:        m.announce,
	}
	if m.database != nil {
		o.Database = m.database
	}
	return billing.New(o)
}

func (m *Metering) scan(ctx context.Context, q usage.Query, visit func(usage.Sum)) error {
	kept, err := m.recorder.Books()
	if err != nil {
		return err
	}
	return kept.(books.Scanner).Scan(ctx, q, visit)
}

// handOverInvoices is a step of the shutdown. It abandons a disk that hangs.
func (m *Metering) handOverInvoices(d component.Deadline) error {
	if m.gateway.Snapshot() == nil {
		return nil // the start has failed
	}
	ctx, cancel := d.Context(component.FleetGrace, handOverTimeout)
	defer cancel()
	go func() {
		defer cancel()
		m.biller.HandOver(ctx)
	}()
	<-ctx.Done()
	return nil
}

// Invoices returns a month's invoices, for the parameters of GET /api/v1/invoice.
func (m *Metering) Invoices(ctx context.Context, params url.Values) (*invoice.Statement, error) {
	return m.biller.Invoices(ctx, params)
}

// PlanHistory returns a customer's plans as invoices have them.
func (m *Metering) PlanHistory(ctx context.Context, name string) ([]customer.Period, error) {
	return m.biller.History(ctx, name)
}

func (m *Metering) invoiceRoutes() []api.Route {
	return []api.Route{
		api.HandleReport(api.GetInvoices, m.Invoices),
		api.Handle(api.CloseMonth, m.closeMonth),
	}
}

func (m *Metering) closeMonth(c *api.Call, r api.CloseRequest) (*invoice.Statement, error) {
	c.Audit("month", r.Month, "early", r.Early, "allow_incomplete", r.AllowIncomplete, "current_prices", r.CurrentPrices)
	s, err := m.biller.Close(c.Context(), billing.Order{
		Month:           r.Month,
		Early:           r.Early,
		AllowIncomplete: r.AllowIncomplete,
		CurrentPrices:   r.CurrentPrices,
		Resend:          r.ResendEvents,
		By:              c.Write.Who,
		Note:            c.Write.Note,
	})
	if errors.As(err, new(billing.Refusal)) {
		return nil, &api.Problem{Status: http.StatusConflict, Detail: err.Error()}
	}
	if err != nil {
		return nil, api.ReportProblem(err)
	}
	c.Audit("closed", s.Month, "invoices", len(s.Invoices), "complete", s.Complete)
	return s, nil
}
