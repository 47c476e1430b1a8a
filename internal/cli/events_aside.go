package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
)

const sinkUsage = "include only events for this sink: kafka or webhook:NAME"

func setAsideCommand() *cobra.Command {
	var flags apiFlags
	var sink string
	var limit int
	var asJSON bool
	c := &cobra.Command{
		Use:   "set-aside [ID...]",
		Short: "List the events that a webhook or Kafka refused",
		Long: `List events that were set aside because a sink refused them but accepted other events, oldest first for each sink. Times are local.
Each gateway keeps its set-aside events until you resend or discard them. Events in the "retrying" state have also failed,
but the problem may be with the receiver. The gateway keeps retrying them unless you discard them by ID.`,
		Example: "  weir events set-aside\n  weir events set-aside --sink webhook:billing --json",
		Args:    args(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, ids []string) error {
			if limit < 1 {
				return usageError{errors.New("set-aside: --limit must be at least 1")}
			}
			query := api.SetAsideQuery{Sink: sink, IDs: ids, Limit: api.Limit(limit)}
			list, err := call(cmd.Context(), &flags, api.ListSetAside, query)
			switch {
			case err != nil:
				return err
			case asJSON:
				return writeJSON(cmd.OutOrStdout(), list)
			case list.Total == 0:
				fmt.Fprintln(cmd.OutOrStdout(), "no events are set aside on this gateway")
				if list.RetryingTotal == 0 {
					return nil
				}
			}
			return printSetAside(cmd.OutOrStdout(), list)
		},
	}
	flags.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&sink, "sink", "", sinkUsage)
	c.Flags().IntVar(&limit, "limit", 1000, "list at most this many events")
	return c
}

func resendCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "resend {ID... | --all}",
		Short: "Resend set-aside events",
		Long: `Retry set-aside events once, and wait up to 20 seconds for the result.
Exits 0 if all events are delivered, otherwise 1. Undelivered events stay set aside.`,
		Example: "  weir events resend ID\n  weir events resend --all --sink webhook:billing",
	}
	return withChoice(c, func(gw *apiFlags, choice api.SetAsideChoice) error {
		resent, err := call(c.Context(), gw, api.ResendSetAside, choice)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.OutOrStdout(), "%d delivered\n", resent.Delivered)
		if resent.Left.Total == 0 {
			return nil
		}
		if err := printSetAside(c.OutOrStdout(), resent.Left); err != nil {
			return err
		}
		return fmt.Errorf("%d still set aside", resent.Left.Total)
	})
}

func discardCommand() *cobra.Command {
	c := &cobra.Command{
		Use:     "discard {ID... | --all}",
		Short:   "Permanently delete set-aside events",
		Example: "  weir events discard ID\n  weir events discard --all --sink kafka",
	}
	return withChoice(c, func(gw *apiFlags, choice api.SetAsideChoice) error {
		result, err := call(c.Context(), gw, api.DiscardSetAside, choice)
		if err == nil {
			fmt.Fprintf(c.OutOrStdout(), "%d discarded\n", result.Discarded)
		}
		return err
	})
}

// withChoice makes c call run for the set-aside events that its command line names.
func withChoice(c *cobra.Command, run func(*apiFlags, api.SetAsideChoice) error) *cobra.Command {
	var flags apiFlags
	var choice api.SetAsideChoice
	c.Args = args(func(_ *cobra.Command, ids []string) error {
		if choice.All == (len(ids) > 0) {
			return errors.New("specify either event IDs (see weir events set-aside) or --all")
		}
		return nil
	})
	c.RunE = func(_ *cobra.Command, ids []string) error {
		choice.IDs = ids
		return run(&flags, choice)
	}
	flags.add(c)
	c.Flags().StringVar(&flags.note, "note", "", "reason to record in the gateway's audit log")
	c.Flags().StringVar(&choice.Sink, "sink", "", sinkUsage)
	c.Flags().BoolVar(&choice.All, "all", false, "select all set-aside events instead of listing IDs")
	return c
}

func printSetAside(out io.Writer, list api.SetAsideList) error {
	t := newTable(out, "SINK", "ID", "SINCE", "TYPE", "SUBJECT", "STATE", "REASON")
	row := func(e api.SetAsideEvent, state string) {
		since := e.Since.Local().Format(time.DateTime)
		t.row(e.Sink, e.Event.ID, since, e.Event.Type, cmp.Or(e.Event.Subject, "-"), state, e.Reason)
	}
	for _, e := range list.Events {
		switch {
		case e.SinkRemoved:
			row(e, "sink removed")
		case e.Queued:
			row(e, "queued")
		default:
			row(e, "refused")
		}
	}
	for _, e := range list.Retrying {
		row(e, "retrying")
	}
	if more := list.Total + list.RetryingTotal - len(list.Events) - len(list.Retrying); more > 0 {
		t.linef("and %d more: run weir events set-aside --limit %d to list them", more, max(list.Total, list.RetryingTotal))
	}
	if list.RetryingTotal > 0 {
		t.linef("retrying: the gateway keeps retrying these events; to drop one, run weir events discard ID (--all skips them)")
	}
	return t.flush()
}
