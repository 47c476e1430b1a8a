package metering

import (
	"context"
	"net/url"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/report"
)

// local describes this gateway's usage store to the reader of reports.
func (m *Metering) local(conf *config.Config) report.Local {
	local := report.Local{
		Name:   conf.Node.Name,
		Dir:    conf.Node.DataDir,
		Schema: m.schema,
		Sync:   m.proof.Checkpoint,
		Proof:  m.proof,
		Stats:  m.recorder.BooksStats,
		Query:  m.query,
		Scan:   m.scan,
	}
	if m.database != nil {
		local.SharedID = m.sharedID
	} else if local.Dir != "" {
		local.HasFile = func() bool { return filebooks.Exist(local.Dir) }
	}
	return local
}

func (m *Metering) query(ctx context.Context, q usage.Query) ([]usage.Sum, error) {
	kept, err := m.recorder.Books()
	if err != nil {
		return nil, err
	}
	return kept.Query(ctx, q)
}

func (m *Metering) sharedID(ctx context.Context) (string, error) {
	kept, err := m.recorder.Books()
	if err != nil {
		return "", err
	}
	if err := kept.Take(ctx, nil); err != nil { // fails until the history in data_dir has moved there
		return "", err
	}
	return kept.(books.Importer).ID(ctx)
}

func (m *Metering) schema() report.Schema {
	s := m.gateway.Snapshot()
	schema := report.Schema{Zone: m.zone, By: s.Conf.Usage.By, Stored: s.Policies.Payers.Stored, Off: !s.Conf.Usage.Enabled}
	for _, name := range schema.By {
		if s.Rules.OnlyFromBody(s.Rules.Index(name)) {
			schema.Items = append(schema.Items, name)
		}
	}
	if s.Conf.BillsPlans() {
		schema.Account = s.Conf.InvoiceBy()
	}
	return schema
}

// OwnUsage reports the usage of one billing account to that account.
func (m *Metering) OwnUsage(payer map[string]string, params url.Values) (*report.Report, error) {
	return m.callers.Report(m.process.Life, payer, params)
}

// Routes implements component.Component.
func (m *Metering) Routes() []api.Route {
	routes := []api.Route{
		api.HandleReport(api.GetUsage, m.report),
		api.Handle(api.GetTopUsage, m.top),
		api.Handle(api.GetTopInvoices, m.topInvoices),
	}
	return slices.Concat(routes, m.gapRoutes(), m.invoiceRoutes())
}

func (m *Metering) report(ctx context.Context, params url.Values) (*report.Report, error) {
	q, err := m.schema().Parse(params, time.Now())
	if err != nil {
		return nil, err
	}
	view, err := m.reader.Survey(ctx)
	if err != nil {
		return nil, err
	}
	return view.Report(ctx, q)
}

func (m *Metering) top(c *api.Call, q api.TopQuery) (api.TopUsage, error) {
	whole, err := m.report(c.Context(), q.Parameters)
	if err != nil {
		return api.TopUsage{}, api.ReportProblem(err)
	}
	return api.TopUsage{Report: whole.Busiest(q.Limit.Int()), Total: len(whole.Rows)}, nil
}
