package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"weir/analytics"
)

const plannedEventsPath = "/api/v1/planned-events/"

func anomaliesCommand() *cobra.Command {
	var api apiFlags
	var all, asJSON bool
	c := &cobra.Command{
		Use: "anomalies", Short: "Show what is unusual in the traffic", Args: args(cobra.NoArgs),
		Long: `List the anomalies that go on or ended in the last week, oldest first, with the numbers behind them.
Times are local. All gateways of a fleet give the same answer.`,
		Example: "  weir anomalies\n  weir anomalies --all --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var r analytics.Report
			if err := api.call(cmd.Context(), http.MethodGet, "/api/v1/anomalies?status=all", nil, &r); err != nil {
				return err
			}
			if !all {
				r.Anomalies = slices.DeleteFunc(r.Anomalies, func(a analytics.Anomaly) bool {
					return a.Status != analytics.Open && (a.Status != analytics.Ended || a.Ended.Before(r.AsOf.AddDate(0, 0, -7)))
				})
				r.Events = slices.DeleteFunc(r.Events, func(p analytics.Event) bool { return p.Until.Before(r.AsOf) })
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), r)
			}
			return printAnomalies(cmd.OutOrStdout(), &r)
		},
	}
	api.add(c)
	c.Flags().BoolVar(&all, "all", false, "also list older and planned anomalies, and those marked wrong")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.AddCommand(planEventCommand(),
		annotateCommand("unplan NAME", "Delete a planned event", http.MethodDelete, plannedEventsPath+"%s", "is no longer planned"),
		annotateCommand("wrong ID", "Mark an anomaly as a false alarm", http.MethodPut, "/api/v1/anomalies/%s/wrong", "is marked wrong: its series need a stronger deviation for 90 days"),
		annotateCommand("right ID", "Remove an anomaly's mark as a false alarm", http.MethodDelete, "/api/v1/anomalies/%s/wrong", "is no longer marked wrong"))
	return c
}

func printAnomalies(out io.Writer, r *analytics.Report) error {
	if !r.Enabled {
		return errors.New("analytics is off at this gateway: set analytics.enabled and usage.enabled")
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, a := range slices.Backward(r.Anomalies) {
		fmt.Fprintf(w, "%s  %s  %s\n", a.ID, a.Status, oneLine(a.Describe(r.AsOf.Local())))
		for _, f := range a.Findings {
			unit := fmt.Sprintf("in %d min", r.Interval/60)
			if f.Metric == analytics.Latency {
				unit = "ms"
			}
			fmt.Fprintf(w, "    %s %s\t%s\t%.0f %s\tusually %.0f (%.0f to %.0f)\n", f.Kind, oneLine(f.Name), f.Metric, f.Value, unit, f.Usual, f.Low, f.High)
		}
	}
	if len(r.Anomalies) == 0 {
		fmt.Fprint(w, "No anomalies. ")
	}
	if fmt.Fprintf(w, "Watching %d series.", r.Series); r.Learning > 0 {
		fmt.Fprintf(w, " %d are in their first two days, and raise no alarm yet.", r.Learning)
	} else if r.Series == 0 {
		fmt.Fprintf(w, " They appear within %d minutes of the first request, and learn for two days.", r.Interval/60)
	}
	if fmt.Fprintln(w); r.Replay {
		fmt.Fprintln(w, "This gateway runs on a replay clock.")
	}
	for _, p := range r.Events {
		fmt.Fprintf(w, "Planned: %s\t%s to %s\ttenant: %s\troute: %s\tmetrics: %s\n", p.Name, p.From.Local().Format(time.DateTime), p.Until.Local().Format(time.DateTime),
			cmp.Or(oneLine(p.Tenant), "any"), cmp.Or(p.Route, "any"), cmp.Or(strings.Join(p.Metrics, ","), "any"))
	}
	return w.Flush()
}

// annotateCommand makes one call whose path has the command's argument.
func annotateCommand(use, short, method, path, done string) *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use: use, Short: short, Long: short + ", for the whole fleet.", Example: "  weir anomalies " + use, Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			err := api.call(cmd.Context(), method, fmt.Sprintf(path, url.PathEscape(names[0])), nil)
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), names[0], done)
			}
			return err
		},
	}
	api.add(c)
	api.addNote(c)
	return c
}

func planEventCommand() *cobra.Command {
	var api apiFlags
	var event analytics.Event
	var length time.Duration
	c := &cobra.Command{
		Use: "plan NAME", Short: "Announce an event, so that it raises no alarm", Args: args(cobra.ExactArgs(1)),
		Long:    "Announce a holiday, launch or load test to the whole fleet. An anomaly that outlasts the event raises an alarm after all.",
		Example: "  weir anomalies plan christmas --from 2026-12-24 --for 72h --metric requests\n  weir anomalies plan load-test --for 2h --tenant acme",
		RunE: func(cmd *cobra.Command, names []string) error {
			if (length > 0) != event.Until.IsZero() {
				return usageError{errors.New("anomalies plan: give either --until or --for, such as --for 2h")}
			}
			event.Name, event.From = names[0], cmp.Or(event.From, time.Now().Truncate(time.Second))
			event.Until = cmp.Or(event.Until, event.From.Add(length))
			err := api.call(cmd.Context(), http.MethodPut, plannedEventsPath+url.PathEscape(event.Name), event)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s is planned from %s until %s\n", event.Name, event.From.Format(time.RFC3339), event.Until.Format(time.RFC3339))
			}
			return err
		},
	}
	api.add(c)
	api.addNote(c)
	c.Flags().Func("from", "the local `time` at which it begins, such as 2026-12-24 or '2026-12-24 18:00' (default now)", setLocalTime(&event.From))
	c.Flags().Func("until", "the local `time` at which it ends", setLocalTime(&event.Until))
	c.Flags().DurationVar(&length, "for", 0, "how long it lasts")
	c.Flags().StringVar(&event.Tenant, "tenant", "", "only anomalies of this tenant")
	c.Flags().StringVar(&event.Route, "route", "", "only anomalies of this route")
	c.Flags().StringSliceVar(&event.Metrics, "metric", nil, "only anomalies of requests, refusals, errors or latency")
	return c
}

func setLocalTime(t *time.Time) func(string) error {
	return func(text string) (err error) {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
			if *t, err = time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), time.Local); err == nil {
				return nil
			}
		}
		return errors.New("write a time such as 2026-12-24, '2026-12-24 18:00' or 2026-12-24T18:00:00Z")
	}
}
