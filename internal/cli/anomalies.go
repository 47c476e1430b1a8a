package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/monitor/analytics"
)

func anomaliesCommand() *cobra.Command {
	var gw apiFlags
	var all, asJSON bool
	c := &cobra.Command{
		Use: "anomalies", Short: "Show traffic anomalies", Args: args(cobra.NoArgs),
		Long: `List anomalies that are ongoing or ended in the last week, oldest first, with their actual and expected values.
Times are local. All gateways in a fleet return the same list.`,
		Example: "  weir anomalies\n  weir anomalies --all --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := call(cmd.Context(), &gw, api.ListAnomalies, api.AnomaliesQuery{Status: []string{"all"}})
			if err != nil {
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
	gw.add(c)
	c.Flags().BoolVar(&all, "all", false, "include older anomalies, planned ones and false alarms")
	jsonFlag(c, &asJSON)
	byName := func(name string) api.EventPath { return api.EventPath{Name: name} }
	byID := func(id string) api.IDPath { return api.IDPath{ID: id} }
	c.AddCommand(planEventCommand(),
		annotateCommand("unplan NAME", "Delete a planned event", api.CancelEvent, byName, "is no longer planned"),
		annotateCommand("wrong ID", "Mark an anomaly as a false alarm", api.MarkAnomaly, byID,
			"is marked as a false alarm: for the next 90 days, this metric must deviate further than before to raise an alert"),
		annotateCommand("right ID", "Remove the false alarm mark from an anomaly", api.UnmarkAnomaly, byID, "is no longer marked as a false alarm"))
	return c
}

func printAnomalies(out io.Writer, r *analytics.Report) error {
	if !r.Enabled {
		return errors.New("analytics is off on this gateway: set analytics.enabled and usage.enabled")
	}
	w := newTable(out)
	for _, a := range slices.Backward(r.Anomalies) {
		w.linef("%s  %s  %s", a.ID, a.Status, oneLine(a.Describe(r.AsOf.Local())))
		for _, f := range a.Findings {
			unit := fmt.Sprintf("in %d min", r.Interval/60)
			if f.Metric == analytics.Latency {
				unit = "ms"
			}
			w.row(fmt.Sprintf("    %s %s", f.Kind, oneLine(f.Name)), f.Metric, fmt.Sprintf("%.0f %s", f.Value, unit),
				fmt.Sprintf("usually %.0f (%.0f to %.0f)", f.Usual, f.Low, f.High))
		}
	}
	summary := fmt.Sprintf("Watching %d series.", r.Series)
	if len(r.Anomalies) == 0 {
		summary = "No anomalies. " + summary
	}
	if r.Learning > 0 {
		summary += fmt.Sprintf(" %d series are still in their two-day learning period and don't raise alerts yet.", r.Learning)
	} else if r.Series == 0 {
		summary += fmt.Sprintf(" A series appears within %d minutes of its first request, then has a two-day learning period.", r.Interval/60)
	}
	w.linef("%s", summary)
	if r.Replay {
		w.linef("This gateway uses a replay clock instead of real time.")
	}
	for _, p := range r.Events {
		w.row(fmt.Sprintf("Planned: %s", p.Name),
			fmt.Sprintf("%s to %s", p.From.Local().Format(time.DateTime), p.Until.Local().Format(time.DateTime)),
			fmt.Sprintf("tenant: %s", cmp.Or(oneLine(p.Tenant), "any")),
			fmt.Sprintf("route: %s", cmp.Or(p.Route, "any")),
			fmt.Sprintf("metrics: %s", cmp.Or(strings.Join(p.Metrics, ","), "any")))
	}
	return w.flush()
}

// annotateCommand makes one call whose path has the command's argument.
func annotateCommand[In any](use, short string, e api.Endpoint[In, api.None], request func(string) In, done string) *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: use, Short: short, Long: short + ". This applies to the whole fleet.", Example: "  weir anomalies " + use, Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, names []string) error {
			_, err := call(cmd.Context(), &gw, e, request(names[0]))
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), names[0], done)
			}
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

func planEventCommand() *cobra.Command {
	var gw apiFlags
	var event analytics.Event
	var length time.Duration
	c := &cobra.Command{
		Use: "plan NAME", Short: "Register a planned event so that it doesn't raise an alert", Args: args(cobra.ExactArgs(1)),
		Long:    "Register a holiday, launch or load test for the whole fleet. An anomaly that outlasts the event still raises an alert.",
		Example: "  weir anomalies plan christmas --from 2026-12-24 --for 72h --metric requests\n  weir anomalies plan load-test --for 2h --route everything",
		RunE: func(cmd *cobra.Command, names []string) error {
			if (length > 0) != event.Until.IsZero() {
				return usageError{errors.New("anomalies plan: specify either --until or --for, such as --for 2h")}
			}
			event.Name, event.From = names[0], cmp.Or(event.From, time.Now().Truncate(time.Second))
			event.Until = cmp.Or(event.Until, event.From.Add(length))
			request := api.PlannedEvent{EventPath: api.EventPath{Name: event.Name}, Body: event}
			_, err := call(cmd.Context(), &gw, api.AnnounceEvent, request)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s is planned from %s until %s\n", event.Name, event.From.Format(time.RFC3339), event.Until.Format(time.RFC3339))
			}
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	c.Flags().Func("from", "local start `time` of the event, such as 2026-12-24 or '2026-12-24 18:00' (default now)", setLocalTime(&event.From))
	c.Flags().Func("until", "local end `time` of the event", setLocalTime(&event.Until))
	c.Flags().Var(durationFlag(&length, 0), "for", "duration of the event")
	c.Flags().StringVar(&event.Tenant, "tenant", "", "apply the planned event only to this tenant")
	c.Flags().StringVar(&event.Route, "route", "", "apply the planned event only to this route")
	c.Flags().StringSliceVar(&event.Metrics, "metric", nil, "apply the planned event only to these metrics: requests, refusals, errors or latency")
	return c
}

func setLocalTime(t *time.Time) func(string) error {
	return func(text string) (err error) {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
			if *t, err = time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), time.Local); err == nil {
				return nil
			}
		}
		return errors.New("use a time such as 2026-12-24, '2026-12-24 18:00' or 2026-12-24T18:00:00Z")
	}
}
