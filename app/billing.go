package app

import (
	"context"
	"net/url"
	"time"

	"weir/config"
	"weir/usage"
	"weir/usage/books"
	"weir/usage/filebooks"
	"weir/usage/invoice"
	"weir/usage/report"
)

// billing reads the fleet's books.
type billing struct {
	*report.Reader
	callers *report.Callers
	zone    *time.Location
}

// openBilling connects reports to the recorder and the fleet.
func (a *app) openBilling(conf *config.Config) {
	local := report.Local{Name: conf.Node.Name, Dir: conf.Node.DataDir, Schema: a.usageSchema, Sync: a.usage.Sync, Stats: a.usage.BooksStats}
	local.Query = func(ctx context.Context, q usage.Query) ([]usage.Sum, error) {
		kept, err := a.usage.Books()
		if err != nil {
			return nil, err
		}
		return kept.Query(ctx, q)
	}
	if conf.Usage.Postgres != "" {
		local.SharedID = func(ctx context.Context) (string, error) {
			kept, err := a.usage.Books()
			if err == nil {
				err = kept.Take(ctx, nil) // fails until the history in data_dir has moved there
			}
			if err != nil {
				return "", err
			}
			return kept.(books.Importer).ID(ctx)
		}
	} else if local.Dir != "" {
		local.HasFile = func() bool { return filebooks.Exist(local.Dir) }
	}
	reader := report.NewReader(local, a.fleet)
	a.billing = billing{reader, report.NewCallers(reader), conf.Usage.Location()}
}

// rememberGateways keeps the roster until the gateway stops. It abandons a write to a disk that hangs.
func (a *app) rememberGateways() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.billing.Run(a.ctx, a.log)
	}()
	<-a.ctx.Done()
	select {
	case <-done:
	case <-time.After(diskGrace):
	}
}

// retire waits for the last delivery to shared books, and tells the fleet about it.
func (a *app) retire(awaitUsage func()) {
	if a.usageConf.Usage.Postgres != "" {
		awaitUsage()
		ctx, cancel := context.WithTimeout(context.Background(), fleetGrace)
		defer cancel()
		a.billing.Retire(ctx)
	}
}

func (a *app) usageSchema() report.Schema {
	s := a.gw.Snapshot()
	return report.Schema{Zone: a.billing.zone, By: s.Conf.Usage.By, Stored: s.Policies.Payers.Stored, Off: !s.Conf.Usage.Enabled}
}

func (a *app) ownUsage(payer map[string]string, params url.Values) (*report.Report, error) {
	return a.billing.callers.Report(a.ctx, payer, params)
}

func (c controller) UsageReport(ctx context.Context, params url.Values) (*report.Report, error) {
	q, err := c.a.usageSchema().Parse(params, time.Now())
	if err != nil {
		return nil, err
	}
	view, err := c.a.billing.Survey(ctx)
	if err != nil {
		return nil, err
	}
	return view.Report(ctx, q)
}

func (c controller) Invoices(ctx context.Context, params url.Values) (*invoice.Statement, error) {
	schema, prices, now := c.a.usageSchema(), c.a.conf.Load().Prices, time.Now()
	q, err := invoice.Parse(schema, params, now)
	if err != nil {
		return nil, err
	}
	view, err := c.a.billing.Survey(ctx)
	if err == nil {
		err = view.Check(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	return invoice.Make(ctx, view, prices, schema, q, now)
}
