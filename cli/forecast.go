package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"weir/analytics/outlook"
)

func forecastCommand() *cobra.Command {
	var api apiFlags
	var q outlook.Query
	var asJSON bool
	c := &cobra.Command{
		Use: "forecast", Short: "Show when quotas run out, and what demand routes can expect", Args: args(cobra.NoArgs),
		Long: `List the quotas in use, the fullest first, and then the routes. CHANCE is that of running out before the quota resets.
Times are in each quota's time zone.`,
		Example: "  weir forecast\n  weir forecast --policy monthly --key acme\n  weir forecast --route orders",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var report outlook.Report
			var raw json.RawMessage
			query := url.Values{"policy": {q.Policy}, "key": {q.Key}, "route": {q.Route}, "limit": {fmt.Sprint(q.Limit)}}
			if err := api.call(cmd.Context(), http.MethodGet, "/api/v1/forecast?"+query.Encode(), nil, &report, &raw); err != nil {
				return err
			}
			if asJSON {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", raw)
				return err
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			if q.Route == "" || len(report.Quotas) > 0 {
				printQuotaForecasts(w, report)
			}
			printRouteForecasts(w, report.Routes, q.Route != "")
			return w.Flush()
		},
	}
	api.add(c)
	c.Flags().StringVar(&q.Policy, "policy", "", "show only this quota")
	c.Flags().StringVar(&q.Key, "key", "", "show only this key: the values of a quota's dimensions, joined by colons")
	c.Flags().StringVar(&q.Route, "route", "", "show only this route, hour by hour")
	c.Flags().IntVar(&q.Limit, "limit", 100, "list at most this many keys")
	c.Flags().BoolVar(&asJSON, "json", false, "print the API's answer")
	return c
}

func printQuotaForecasts(w io.Writer, report outlook.Report) {
	if len(report.Quotas) == 0 {
		fmt.Fprintln(w, "found no quota in use")
	} else {
		fmt.Fprintln(w, "POLICY\tUSED\tLIMIT\tCHANCE\tFORECAST")
	}
	for _, q := range report.Quotas {
		if q.Node != "" {
			q.Policy += " at " + q.Node
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%.0f %%\t%s\n", q.Policy, q.Used, q.Limit, 100*q.Chance, oneLine(q.Summary))
	}
	if report.Omitted > 0 {
		fmt.Fprintf(w, "and %d more; --limit shows them\n", report.Omitted)
	}
	if len(report.Unreached) > 0 {
		fmt.Fprintf(w, "no answer from %s: the last known counts stand in\n", strings.Join(report.Unreached, ", "))
	}
}

func printRouteForecasts(w io.Writer, routes []outlook.Route, hourly bool) {
	for _, r := range routes {
		fmt.Fprintln(w, "route", r.Summary)
		if !hourly || len(r.Hours) == 0 {
			continue
		}
		fmt.Fprintln(w, "HOUR (UTC)\tEXPECTED\tLOW\tHIGH")
		for _, h := range r.Hours {
			fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.0f\n", h.Start.Format("Mon 15:04"), h.Expected, h.Low, h.High)
		}
	}
}
