package cli

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
)

func penaltiesCommand() *cobra.Command {
	c := listPenaltiesCommand()
	c.Use = "penalties"
	c.Short = "List and lift the penalties of keys that exceeded a limit"
	c.AddCommand(listPenaltiesCommand(), liftPenaltyCommand())
	return c
}

func listPenaltiesCommand() *cobra.Command {
	var gw apiFlags
	var query api.PenaltiesQuery
	var asJSON bool
	c := &cobra.Command{
		Use: "list", Short: "List the keys that are under a penalty, newest first", Args: args(cobra.NoArgs),
		Example: "  weir penalties\n  weir penalties --search ann@example.org",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.ListPenalties, query)
			if err != nil {
				return err
			}
			if unreachable := reply.Header.Get("Weir-Unreachable"); unreachable != "" {
				gw.warnOnce("these gateways did not respond, so their local penalties are missing: " + unreachable)
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printPenalties(cmd, &reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&query.Policy, "policy", "", "list only this policy's penalties")
	c.Flags().StringVar(&query.Search, "search", "", "list only the keys that contain this `text`")
	c.Flags().Uint64Var((*uint64)(&query.Limit), "limit", 100, "maximum `number` of penalties to list")
	return c
}

func printPenalties(cmd *cobra.Command, list *api.Penalties) error {
	if list.Total == 0 {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "no penalties found")
		return err
	}
	w := newTable(cmd.OutOrStdout(), "KEY", "POLICY", "SINCE", "UNTIL", "STRIKES", "GATEWAY")
	for _, p := range list.Penalties {
		name := p.Policy
		if p.Mode == "shadow" {
			name += " (shadow)"
		}
		since, until := p.Since.Local().Format(time.DateTime), p.Until.Local().Format(time.DateTime)
		w.row(oneLine(p.Key), name, since, until, strconv.Itoa(p.Strikes), cmp.Or(p.Gateway, "all"))
	}
	if err := w.flush(); err != nil {
		return err
	}
	if more := list.Total - len(list.Penalties); more > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "%d more are not shown: use --search or --limit\n", more)
	}
	return nil
}

func liftPenaltyCommand() *cobra.Command {
	var gw apiFlags
	var request api.LiftRequest
	c := &cobra.Command{
		Use: "lift KEY", Short: "Lift a key's penalties on all gateways", Args: args(cobra.ExactArgs(1)),
		Long: `Lift a key's penalties on all gateways, forget its repeats, and reset the limits that it exceeded. Quotas keep their usage.
Pass the key as weir penalties lists it, or the values of the policy's dimensions joined by colons.`,
		Example: "  weir penalties lift 203.0.113.7:ann@example.org\n  weir penalties lift 203.0.113.7 --policy scanners",
		RunE: func(cmd *cobra.Command, a []string) error {
			request.Key = a[0]
			done, err := call(cmd.Context(), &gw, api.LiftPenalty, request)
			if err != nil {
				return err
			}
			for _, warning := range done.Warnings {
				gw.warnOnce(warning)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "lifted the penalties of", oneLine(done.Key))
			return err
		},
	}
	gw.add(c)
	gw.addNote(c)
	c.Flags().StringVar(&request.Policy, "policy", "", "lift only this policy's penalty")
	return c
}
