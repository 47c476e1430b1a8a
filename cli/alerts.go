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

	"weir/alerts"
)

const silencesPath = "/api/v1/silences"

func alertsCommand() *cobra.Command {
	var api apiFlags
	var all, asJSON bool
	c := &cobra.Command{
		Use: "alerts", Short: "Show, test and silence alerts", Args: args(unknownCommand),
		Long:    "List the fleet's firing alerts and its silences. This needs no receiver. Times are local.",
		Example: "  weir alerts\n  weir alerts test\n  weir alerts silence pool=api --for 2h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var v alerts.View
			if err := api.call(cmd.Context(), http.MethodGet, "/api/v1/alerts", nil, &v); err != nil {
				return err
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), v)
			}
			if all {
				v.Alerts = append(v.Resolved, v.Alerts...)
			}
			return printAlerts(cmd.OutOrStdout(), v)
		},
	}
	api.add(c)
	c.Flags().BoolVar(&all, "all", false, "list resolved alerts too")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.AddCommand(alertsTestCommand(), silenceCommand(), unsilenceCommand())
	return c
}

func printAlerts(out io.Writer, v alerts.View) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if len(v.Alerts) == 0 {
		fmt.Fprintln(w, "no alert is firing")
	} else {
		fmt.Fprintln(w, "BEGAN\tSTATE\tSEVERITY\tKIND\tLABELS\tSUMMARY")
	}
	for _, a := range v.Alerts {
		if a.State == alerts.Firing && a.SilencedBy != "" {
			a.State = "silenced"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", a.Began.Local().Format(time.DateTime), a.State, a.Severity, a.Kind, labelPairs(a.Labels), oneLine(a.Summary))
	}
	for _, s := range v.Silences {
		printSilence(w, s)
	}
	for _, r := range v.Receivers {
		if r.Error != "" {
			fmt.Fprintf(w, "warning: receiver %s is failing (%d waiting, %d dropped): %s\n", r.Name, r.Pending, r.Dropped, oneLine(r.Error))
		}
	}
	if len(v.Receivers) == 0 {
		fmt.Fprintln(w, "no messages are sent, because alerts.receivers is empty")
	}
	return w.Flush()
}

func printSilence(w io.Writer, s alerts.Silence) {
	fmt.Fprintf(w, "silence %s: %s until %s, by %s\n", s.ID, labelPairs(s.Match), s.Until.Local().Format(time.DateTime), oneLine(strings.TrimSuffix(s.Who+": "+s.Note, ": ")))
}

func labelPairs(labels alerts.Labels) string {
	var pairs []string
	for name, value := range labels {
		pairs = append(pairs, name+"="+value)
	}
	slices.Sort(pairs)
	return cmp.Or(oneLine(strings.Join(pairs, " ")), "-")
}

func alertsTestCommand() *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use: "test [RECEIVER]", Short: "Send a test message to one receiver, or to all", Args: args(cobra.MaximumNArgs(1)),
		Example: "  weir alerts test\n  weir alerts test chat",
		RunE: func(cmd *cobra.Command, names []string) error {
			var results []alerts.TestResult
			err := api.call(cmd.Context(), http.MethodPost, "/api/v1/alerts/test?"+url.Values{"receiver": names}.Encode(), nil, &results)
			for _, r := range results {
				if r.Error != "" {
					err = errors.Join(err, fmt.Errorf("%s: %s", r.Receiver, r.Error))
				} else {
					fmt.Fprintf(cmd.OutOrStdout(), "%s: delivered\n", r.Receiver)
				}
			}
			return err
		},
	}
	api.add(c)
	return c
}

func silenceCommand() *cobra.Command {
	var api apiFlags
	request := alerts.SilenceRequest{Match: alerts.Labels{}}
	c := &cobra.Command{
		Use: "silence LABEL=VALUE...", Short: "Hold back the alerts that have all these labels", Args: args(cobra.MinimumNArgs(1)),
		Example: "  weir alerts silence pool=api --for 2h --note maintenance\n  weir alerts silence 'kind=*'",
		RunE: func(cmd *cobra.Command, pairs []string) error {
			for _, pair := range pairs {
				name, value, _ := strings.Cut(pair, "=")
				if value == "" || request.Match[name] != "" {
					return usageError{fmt.Errorf("%q needs exactly one value: write LABEL=VALUE, such as kind=breaker_open", name)}
				}
				request.Match[name] = value
			}
			var s alerts.Silence
			err := api.call(cmd.Context(), http.MethodPost, silencesPath, request, &s)
			if err == nil {
				printSilence(cmd.OutOrStdout(), s)
			}
			return err
		},
	}
	api.add(c)
	api.addNote(c)
	c.Flags().StringVar(&request.For, "for", "1h", "how long the silence lasts, such as 30m or 7d")
	return c
}

func unsilenceCommand() *cobra.Command {
	var api apiFlags
	c := &cobra.Command{
		Use: "unsilence ID", Short: "End a silence early", Args: args(cobra.ExactArgs(1)), Example: "  weir alerts unsilence k3x7q2mfa5zd",
		RunE: func(cmd *cobra.Command, ids []string) error {
			if err := api.call(cmd.Context(), http.MethodDelete, silencesPath+"/"+url.PathEscape(ids[0]), nil); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "ended silence", ids[0])
			return nil
		},
	}
	api.add(c)
	api.addNote(c)
	return c
}
