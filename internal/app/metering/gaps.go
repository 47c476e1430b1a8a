package metering

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"weir/internal/admin/api"
	"weir/internal/billing/proof"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/usage/books"
	"weir/internal/usage/filebooks"
	"weir/internal/usage/report"
)

// replayWindow is how long the journal keeps delivered records. It outlasts the restore of last night's backup.
const replayWindow = 48 * time.Hour

func (m *Metering) newProof(f *fleet.Fleet) *proof.Keeper {
	conf := m.process.Conf
	o := proof.Options{
		Gateway:   conf.Node.Name,
		DataDir:   conf.Node.DataDir,
		Clustered: conf.Cluster.Enabled,
		Recorder:  m.recorder,
		Activity:  &m.gateway.Policies.Meter.Activity,
		Peers:     f,
		Log:       m.process.Log,
		Held:      m.held,
	}
	if m.database != nil {
		o.Database = m.database
	}
	return proof.New(o)
}

// held returns the records that this gateway's store has.
func (m *Metering) held(ctx context.Context, names ...string) (books.Journals, error) {
	if dir := m.process.Conf.Node.DataDir; m.database == nil && (dir == "" || !filebooks.Exist(dir)) {
		return books.Journals{}, nil
	}
	kept, err := m.recorder.Books()
	if err != nil {
		return nil, err
	}
	return kept.(books.Inventory).Held(ctx, names...)
}

// dependsOnPayer reports whether a price can come to another sum when a payer's usage is split into several invoices.
func dependsOnPayer(p config.Price) bool {
	conditional := p.Plan != "" || p.When != "" || len(p.Overrides) > 0
	return conditional || p.Included > 0 || len(p.Tiers) > 0
}

// configureProof follows the active configuration.
func (m *Metering) configureProof() {
	conf := m.gateway.Snapshot().Conf
	probe := m.schema().Probe()
	m.proof.Configure(proof.Settings{
		Probe:         probe,
		Off:           !conf.Usage.Enabled,
		Billed:        conf.BillsUsage(),
		Account:       probe.Only(conf.InvoiceBy()),
		FlatPrices:    !slices.ContainsFunc(conf.AllPrices(), dependsOnPayer),
		AcceptCrashes: conf.Usage.AcceptCrashes,
		GoneAfter:     conf.Usage.GoneAfter,
	})
	retain := time.Duration(0)
	if m.database != nil || len(conf.AllPrices()) > 0 {
		retain = replayWindow
	}
	m.recorder.SetRetain(retain)
}

// Gaps returns the open gaps of this month and the last, as the latest audit has found them, and the wrong sums of invoices.
func (m *Metering) Gaps() []report.Gap { return slices.Concat(m.proof.Recent(m.zone), m.biller.Gaps()) }

func (m *Metering) gapRoutes() []api.Route {
	return []api.Route{
		api.Handle(api.ListGaps, m.listGaps),
		api.Handle(api.AcceptGaps, m.acceptGaps),
		api.Handle(api.ImportUsage, m.importUsage),
	}
}

func (m *Metering) listGaps(c *api.Call, q api.GapsQuery) (api.GapList, error) {
	month, err := m.schema().Parse(url.Values{"month": {q.Month}}, time.Now())
	if err != nil {
		return api.GapList{}, api.BadRequest(err.Error())
	}
	view, err := m.reader.Survey(c.Context())
	if err != nil {
		return api.GapList{}, api.ReportProblem(err)
	}
	gaps := slices.DeleteFunc(append(view.Gaps(), m.biller.Gaps()...), func(g report.Gap) bool {
		return g.Accepted != nil && !q.All || q.Month != "" && !g.Touches(month.From, month.To)
	})
	return api.GapList{Gaps: gaps}, nil
}

func (m *Metering) acceptGaps(c *api.Call, q api.GapChoice) (api.GapList, error) {
	if _, err := m.reader.Survey(c.Context()); err != nil {
		return api.GapList{}, api.ReportProblem(err)
	}
	gaps, err := m.proof.Accept(c.Context(), q.IDs, c.Write.Who, c.Write.Note)
	if errors.As(err, new(proof.UnknownGapError)) {
		return api.GapList{}, &api.Problem{Status: http.StatusNotFound, Detail: err.Error()}
	}
	if err != nil {
		return api.GapList{}, api.ReportProblem(err)
	}
	return api.GapList{Gaps: gaps}, nil
}
