package cli

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/base/printable"
	"weir/internal/monitor/analytics/outlook"
)

func forecastCommand() *cobra.Command {
	var gw apiFlags
	var q api.ForecastQuery
	var limit int
	var asJSON bool
	c := &cobra.Command{
		Use: "forecast", Short: "Forecast when quotas will run out and how much traffic routes and pools will receive", Args: args(cobra.NoArgs),
		Long: `List the quotas in use, closest to their limit first, followed by a traffic forecast for each route. CHANCE is the probability that a quota runs out before it resets.
Times are in each quota's time zone. Last comes each pool's demand for the next 24 hours, in permits, and the number of servers needed.`,
		Example: "  weir forecast\n  weir forecast --policy monthly --key abc123\n  weir forecast --route everything",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return errors.New("forecast: --limit must be at least 1")
			}
			q.Limit = api.Limit(limit)
			reply, err := send(cmd.Context(), &gw, api.GetForecast, q)
			if err != nil {
				return err
			}
			report := reply.Value
			if asJSON {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", bytes.TrimSpace(reply.Body))
				return err
			}
			w := newTable(cmd.OutOrStdout())
			if q.Route == "" || len(report.Quotas) > 0 {
				printQuotaForecasts(w, report)
			}
			printRouteForecasts(w, report.Routes, q.Route != "")
			printPoolForecasts(w, report.Pools)
			return w.flush()
		},
	}
	c.Flags().StringVar(&q.Policy, "policy", "", "show only this quota")
	c.Flags().StringVar(&q.Key, "key", "", "show only this key (the quota's dimension values, joined by colons)")
	c.Flags().StringVar(&q.Route, "route", "", "show only this route, hour by hour")
	c.Flags().IntVar(&limit, "limit", 100, "list at most this many keys")
	jsonFlag(c, &asJSON)
	c.Flag("json").Usage = "print the API response as JSON"
	gw.add(c) // after --key, which keeps its meaning
	return c
}

func printQuotaForecasts(w *table, report outlook.Report) {
	if len(report.Quotas) == 0 {
		w.linef("no quotas are in use")
	} else {
		w.row("POLICY", "USED", "LIMIT", "CHANCE", "FORECAST")
	}
	for _, q := range report.Quotas {
		if q.Node != "" {
			q.Policy += " at " + q.Node
		}
		w.row(q.Policy, q.Used, q.Limit, fmt.Sprintf("%.0f%%", 100*q.Chance), q.Summary)
	}
	if report.Omitted > 0 {
		w.linef("and %d more; raise --limit to show them", report.Omitted)
	}
	if len(report.Unreached) > 0 {
		w.linef("no response from %s: using the last known usage", strings.Join(report.Unreached, ", "))
	}
}

func printRouteForecasts(w *table, routes []outlook.Route, hourly bool) {
	for _, r := range routes {
		w.linef("route %s", r.Summary)
		if !hourly || len(r.Hours) == 0 {
			continue
		}
		w.row("HOUR (UTC)", "EXPECTED", "LOW", "HIGH")
		for _, h := range r.Hours {
			w.row(h.Start.Format("Mon 15:04"), fmt.Sprintf("%.0f", h.Expected), fmt.Sprintf("%.0f", h.Low),
				fmt.Sprintf("%.0f", h.High))
		}
	}
}

func printPoolForecasts(w *table, pools []outlook.Pool) {
	var unknown []string
	for _, p := range pools {
		if len(p.Hours) == 0 {
			unknown = append(unknown, p.Pool)
			continue
		}
		if p.PermitsPerServer > 0 {
			w.linef("pool %s, with %s for each server:", p.Pool, printable.Count(p.PermitsPerServer, "permit"))
		} else {
			w.linef("pool %s (set its connections.max to see the servers):", p.Pool)
		}
		w.row("HOUR (UTC)", "DEMAND", "SERVERS")
		for _, h := range p.Hours {
			servers := "-"
			if h.Servers > 0 {
				servers = fmt.Sprint(h.Servers)
			}
			if h.Gateways < p.Gateways {
				servers += fmt.Sprintf(" (from the history of %d of %d gateways)", h.Gateways, p.Gateways)
			}
			w.row(h.Start.Format("Mon 15:04"), fmt.Sprintf("%.1f", h.Demand), servers)
		}
	}
	if len(unknown) > 0 {
		w.linef("a pool's forecast needs two days of traffic, so there is none yet for %s", printable.List(unknown, 5))
	}
}
