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
	"weir/internal/monitor/alerts"
)

func alertsCommand() *cobra.Command {
	var gw apiFlags
	var all, asJSON bool
	c := &cobra.Command{
		Use: "alerts", Short: "Show, test and silence alerts", Args: args(unknownCommand),
		Long:    "List the fleet's firing alerts and silences. This works even if no receiver is configured. Times are local.",
		Example: "  weir alerts\n  weir alerts test\n  weir alerts silence pool=api --for 2h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.GetAlerts, api.None{})
			if err != nil {
				return err
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			v := reply.Value
			if all {
				v.Alerts = append(v.Resolved, v.Alerts...)
			}
			return printAlerts(cmd.OutOrStdout(), v)
		},
	}
	gw.add(c)
	c.Flags().BoolVar(&all, "all", false, "include resolved alerts")
	jsonFlag(c, &asJSON)
	c.AddCommand(alertsTestCommand(), silenceCommand(), unsilenceCommand())
	return c
}

func printAlerts(out io.Writer, v alerts.View) error {
	w := newTable(out)
	if len(v.Alerts) == 0 {
		w.linef("no alerts are firing")
	} else {
		w.row("BEGAN", "STATE", "SEVERITY", "KIND", "LABELS", "SUMMARY")
	}
	for _, a := range v.Alerts {
		if a.Resolving {
			a.State = "resolving"
			a.Summary = "no longer detected (was: " + a.Summary + ")"
		} else if a.State == alerts.Firing && a.SilencedBy != "" {
			a.State = "silenced"
		}
		w.row(a.Began.Local().Format(time.DateTime), a.State, a.Severity, a.Kind, labelPairs(a.Labels), a.Summary)
	}
	for _, s := range v.Silences {
		w.linef("%s", silenceLine(s))
	}
	for _, r := range v.Receivers {
		if r.Error != "" {
			w.linef("warning: receiver %s is failing (%d waiting, %d dropped): %s", r.Name, r.Pending, r.Dropped,
				oneLine(r.Error))
		}
	}
	if len(v.Receivers) == 0 {
		w.linef("no notifications are sent because alerts.receivers is empty")
	}
	return w.flush()
}

func silenceLine(s alerts.Silence) string {
	by := oneLine(strings.TrimSuffix(s.Who+": "+s.Note, ": "))
	return fmt.Sprintf("silence %s: %s until %s, by %s", s.ID, labelPairs(s.Match), s.Until.Local().Format(time.DateTime), by)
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
	var gw apiFlags
	c := &cobra.Command{
		Use: "test [RECEIVER]", Short: "Send a test notification to one or all receivers", Args: args(cobra.MaximumNArgs(1)),
		Example: "  weir alerts test\n  weir alerts test chat",
		RunE: func(cmd *cobra.Command, names []string) error {
			var query api.ReceiverQuery
			if len(names) > 0 {
				query.Receiver = names[0]
			}
			results, err := call(cmd.Context(), &gw, api.TestAlert, query)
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
	gw.add(c)
	return c
}

func silenceCommand() *cobra.Command {
	var gw apiFlags
	request := alerts.SilenceRequest{Match: alerts.Labels{}}
	c := &cobra.Command{
		Use: "silence LABEL=VALUE...", Short: "Silence alerts that match all the given labels", Args: args(cobra.MinimumNArgs(1)),
		Example: "  weir alerts silence pool=api --for 2h --note maintenance\n  weir alerts silence 'kind=*'",
		RunE: func(cmd *cobra.Command, pairs []string) error {
			for _, pair := range pairs {
				name, value, _ := strings.Cut(pair, "=")
				if value == "" || request.Match[name] != "" {
					return usageError{fmt.Errorf("%q needs exactly one value: use LABEL=VALUE, such as kind=breaker_open", name)}
				}
				request.Match[name] = value
			}
			s, err := call(cmd.Context(), &gw, api.CreateSilence, api.NewSilence{Body: request})
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), silenceLine(s))
			}
			return err
		},
	}
	gw.add(c)
	gw.addChange(c)
	c.Flags().StringVar(&request.For, "for", "1h", "how long the silence lasts, such as 30m or 7d")
	return c
}

func unsilenceCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "unsilence ID", Short: "Remove a silence before it expires", Args: args(cobra.ExactArgs(1)), Example: "  weir alerts unsilence ID",
		RunE: func(cmd *cobra.Command, ids []string) error {
			if _, err := call(cmd.Context(), &gw, api.DeleteSilence, api.IDPath{ID: ids[0]}); err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "removed silence", ids[0])
			return nil
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}
