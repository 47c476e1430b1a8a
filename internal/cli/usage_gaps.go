package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/billing/archive"
	"weir/internal/usage/report"
)

func gapsCommand() *cobra.Command {
	var flags apiFlags
	var query api.GapsQuery
	var asJSON bool
	c := &cobra.Command{
		Use:   "gaps",
		Short: "List gaps in the fleet's usage data and how to fix them",
		Long: `Compare the usage stores with what the gateways have served, and list each difference and how to fix it.
An invoice is complete if no open gap overlaps its month.`,
		Example: "  weir usage gaps\n  weir usage gaps --month last --all --json",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := call(cmd.Context(), &flags, api.ListGaps, query)
			switch {
			case err != nil:
				return err
			case asJSON:
				return writeJSON(cmd.OutOrStdout(), list)
			case len(list.Gaps) == 0:
				fmt.Fprintln(cmd.OutOrStdout(), "no open gaps")
			}
			printGaps(cmd.OutOrStdout(), list.Gaps)
			return nil
		},
	}
	flags.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&query.Month, "month", "", "month to check, such as 2026-12 or last (default all months)")
	c.Flags().BoolVar(&query.All, "all", false, "also list accepted gaps")
	return c
}

func acceptCommand() *cobra.Command {
	var flags apiFlags
	c := &cobra.Command{
		Use:   "accept ID... --note TEXT",
		Short: "Accept gaps in usage data and bill without the missing usage",
		Long: `Accept gaps for the whole fleet. Reports and invoices are then treated as complete, and list the gaps with your name and note.
A gap reopens if it grows. Usage that arrives later is still counted.`,
		Example: `  weir usage accept ID --note "gw-2 ran out of memory; one second is not billed"`,
		Args:    args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, ids []string) error {
			if strings.TrimSpace(flags.note) == "" {
				return usageError{errors.New("accept: use --note to record why the missing usage is being written off")}
			}
			list, err := call(cmd.Context(), &flags, api.AcceptGaps, api.GapChoice{IDs: ids})
			printGaps(cmd.OutOrStdout(), list.Gaps)
			return err
		},
	}
	flags.add(c)
	c.Flags().StringVar(&flags.note, "note", "", "reason for writing off the missing usage, stored with the gap")
	return c
}

func importCommand() *cobra.Command {
	var flags apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use:   "import DATA_DIR",
		Short: "Import usage from a retired gateway's data directory",
		Long: `Send the usage in a data directory on this machine to a running gateway, which adds the records to its own usage store.
Each record is counted once, even if you import it again. The directory is not modified, and must not be in use by a gateway.`,
		Example: "  weir usage import /mnt/gw-2/data --admin https://gw-1:8080",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, dirs []string) error {
			result, err := importUsage(cmd, &flags, dirs[0])
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if asJSON {
				return writeJSON(out, result)
			}
			if result.Records == 0 {
				fmt.Fprintf(out, "the fleet already has all usage from %s\n", cmp.Or(result.Gateway, dirs[0]))
			} else {
				fmt.Fprintf(out, "imported usage from %s; new records: %d\n", cmp.Or(result.Gateway, dirs[0]), result.Records)
			}
			for _, month := range result.Closed {
				fmt.Fprintf(out, "imported the closed invoices for %s\n", month)
			}
			if len(result.Gaps) > 0 {
				fmt.Fprintln(out, "these gaps are still open:")
				printGaps(out, result.Gaps)
			}
			return nil
		},
	}
	flags.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&flags.note, "note", "", "reason to record in the gateway's audit log")
	return c
}

func importUsage(cmd *cobra.Command, flags *apiFlags, dir string) (api.ImportedUsage, error) {
	names, err := archive.List(dir)
	if err != nil {
		return api.ImportedUsage{}, err
	}
	packed, w := io.Pipe()
	unread := make(chan error, 1)
	go func() {
		err := archive.Write(w, dir, names)
		unread <- err
		w.CloseWithError(err)
	}()
	result, err := call(cmd.Context(), flags, api.ImportUsage, api.UsageArchive{Tar: packed})
	_ = packed.Close() // ends the writer
	if bad := <-unread; bad != nil && !errors.Is(bad, io.ErrClosedPipe) {
		return result, bad
	}
	return result, err
}

// printGaps gives each gap a paragraph, because its text is too long for a table.
func printGaps(out io.Writer, gaps []report.Gap) {
	for i, g := range gaps {
		if i > 0 {
			fmt.Fprintln(out)
		}
		fmt.Fprintf(out, "%-10s  %s (%s)\n  %s\n", cmp.Or(g.ID, "-"), g.Gateway, g.Kind, g.Detail)
		if a := g.Accepted; a != nil {
			fmt.Fprintf(out, "  accepted by %s at %s: %s\n", a.By, a.At.Format(time.RFC3339), a.Note)
		} else {
			fmt.Fprintf(out, "  to fix: %s\n", g.Fix)
		}
	}
}
