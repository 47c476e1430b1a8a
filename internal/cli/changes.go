package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/control/overlay"
)

func changesCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	var limit int
	var only string
	c := &cobra.Command{
		Use: "changes", Short: "Show the change history and undo changes", Args: args(unknownCommand),
		Long: `List the changes made through the API, newest first. They cover policies, backpressure, drains, feature flags, customers and API keys.
Times are local. Rows without an ID are events on this gateway, such as reloads. They can't be undone.`,
		Example: "  weir changes --limit 50\n  weir changes show 3\n  weir changes revert 3 --note 'too strict'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return usageError{errors.New("changes: --limit must be at least 1")}
			}
			reply, err := send(cmd.Context(), &gw, api.ListChanges, api.ChangesQuery{Limit: api.Limit(limit), Only: only})
			if err != nil {
				return err
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printChanges(cmd.OutOrStdout(), reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.Flag("json").Usage = "print JSON, with old and new values"
	c.Flags().IntVar(&limit, "limit", 20, "list at most this many changes")
	c.Flags().StringVar(&only, "only", "", "filter by type: customers (changes to customers and API keys) or config (all other changes)")
	c.AddCommand(changesShowCommand(), undoCommand(api.RestoreChange, &cobra.Command{
		Use: "restore N", Short: "Roll back to the state right after change N",
		Long: `Undo all changes after N in a single new change. Change N itself is kept. Use 0 to return to the configuration file's values.
Customers and API keys are rolled back only if you pass --customers, or if N and all later changes affect nothing else.`,
		Example: "  weir changes restore 2 --dry-run\n  weir changes restore 2 --note 'back to this morning'",
	}), undoCommand(api.RevertChange, &cobra.Command{
		Use: "revert N", Short: "Undo change N and keep the later ones",
		Long:    "Undo only change N, and record that as a new change. This fails if any affected policy or setting has been modified since.",
		Example: "  weir changes revert 3 --note 'too strict'",
	}))
	return c
}

func printChanges(out io.Writer, rows []overlay.Change) error {
	cell := func(text string) string {
		const width = 50
		if runes := []rune(text); len(runes) > width {
			text = string(runes[:width-1]) + "…"
		}
		return cmp.Or(oneLine(text), "-")
	}
	w := newTable(out, "ID", "TIME", "WHO", "ACTION", "DETAIL", "NOTE")
	for _, c := range rows {
		id := "-"
		if c.ID != 0 {
			id = fmt.Sprint(c.ID)
		}
		if c.Detail == "" && len(c.Diff) > 0 {
			if c.Detail = c.Diff[0].Path; len(c.Diff) > 1 {
				c.Detail += fmt.Sprintf(" and %d more", len(c.Diff)-1)
			}
		}
		if c.Result == "failed" {
			c.Action += " (failed)"
		}
		w.row(id, c.Time.Local().Format(time.DateTime), cell(c.Who), cell(c.Action), cell(c.Detail), cell(c.Note))
	}
	return w.flush()
}

// changeNumber accepts one argument, and stores it in id.
func changeNumber(id *uint64) cobra.PositionalArgs {
	return args(cobra.MatchAll(cobra.ExactArgs(1), func(_ *cobra.Command, a []string) (err error) {
		if *id, err = strconv.ParseUint(a[0], 10, 64); err != nil {
			return fmt.Errorf("%q is not a valid change ID: run weir changes to list the IDs", a[0])
		}
		return nil
	}))
}

func changesShowCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	var id uint64
	c := &cobra.Command{
		Use: "show N", Short: "Show a change with its old and new values", Args: changeNumber(&id), Example: "  weir changes show 3",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.GetChange, api.ChangePath{ID: id})
			if err != nil {
				return err
			}
			c := reply.Value
			out := cmd.OutOrStdout()
			if asJSON {
				return writeBody(out, reply.Body)
			}
			for _, row := range [][2]string{
				{"change", fmt.Sprint(c.ID)}, {"time", c.Time.Local().Format(time.RFC3339)}, {"who", c.Who}, {"from", c.From},
				{"gateway", c.Node}, {"action", c.Action}, {"detail", c.Detail}, {"note", c.Note},
			} {
				if row[1] != "" {
					fmt.Fprintf(out, "%-10s %s\n", row[0], oneLine(row[1]))
				}
			}
			printDiff(out, "", reply.Body)
			return nil
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

// undoCommand completes restore or revert.
func undoCommand(e api.Endpoint[api.Undo, *overlay.Result], c *cobra.Command) *cobra.Command {
	var gw apiFlags
	var dryRun bool
	var undo api.Undo
	var id uint64
	c.Args, c.ValidArgsFunction = changeNumber(&id), cobra.NoFileCompletions
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		undo.DryRun = dryRun
		undo.ID = id
		o, err := commit(cmd.Context(), &gw, e, undo, dryRun)
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		for _, item := range o.Value.Items {
			if item.Result != "unchanged" {
				fmt.Fprintf(out, "%-10s %s %s\n", verb(item), item.Kind, item.Name)
			}
		}
		printDiff(out, "", o.Body)
		printWarnings(cmd.ErrOrStderr(), o.Value.Warnings)
		switch same := count(o.Value, "unchanged") == len(o.Value.Items); {
		case same && c.Name() == "restore" && id > 0 && len(o.Value.Warnings) == 0:
			fmt.Fprintf(out, "nothing to restore: everything is as it was right after change %d\nto undo change %[1]d itself, run: weir changes revert %[1]d\n", id)
		case same:
			fmt.Fprintln(out, "nothing to", c.Name())
		case dryRun:
			fmt.Fprintln(out, dryRunDone)
		default:
			fmt.Fprintln(out, "saved as change", o.Value.ID)
		}
		return nil
	}
	gw.add(c)
	gw.addChange(c)
	c.Flags().BoolVar(&dryRun, "dry-run", false, dryRunUsage)
	c.Flags().BoolVar(&undo.ReviveKeys, "revive-keys", false, "reactivate API keys that were revoked, rotated out or removed")
	if c.Name() == "restore" {
		c.Flags().BoolVar(&undo.Customers, "customers", false, "also undo changes to customers and API keys, deleting any that were created after change N")
		c.Flags().BoolVar(&undo.ReviveCustomers, "revive-customers", false, "allow the undo to lift suspensions and restore deleted customers")
	}
	return c
}
