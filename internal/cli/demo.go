package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"weir/internal/cli/demo"
)

func demoCommand() *cobra.Command {
	var keep, sweep bool
	var names []string
	var list strings.Builder
	for _, d := range demo.All {
		names = append(names, d.Name)
		fmt.Fprintf(&list, "\n  %-13s %s", d.Name, d.Promise)
	}
	names = append(names, "all")
	c := &cobra.Command{
		Use: "demo [NAME]", Short: "Run a live demo with real gateways", Args: args(cobra.MaximumNArgs(1)), ValidArgs: names,
		Long: `Start gateways, servers and clients on free local ports, and show what happens. Each demo takes under a minute
and leaves nothing behind. The exit code is 0 if all its checks pass.
` + list.String() + "\n  all           run every demo, then print a summary",
		Example: "  weir demo distributed\n  weir demo tenants --keep\n  weir demo all",
		RunE: func(cmd *cobra.Command, a []string) error {
			if sweep {
				return demo.Sweep()
			}
			if len(a) == 0 {
				return cmd.Help()
			}
			chosen := demo.All
			switch i := slices.Index(names, strings.ToLower(a[0])); {
			case i < 0:
				return usageError{fmt.Errorf("demo: unknown demo %q; choose one of %s", a[0], strings.Join(names, ", "))}
			case i < len(chosen):
				chosen = chosen[i : i+1]
			case keep:
				return usageError{errors.New("demo: --keep requires a single demo, as in weir demo tenants --keep")}
			}
			self, err := os.Executable()
			if err != nil {
				return err
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return runDemos(ctx, chosen, demo.Options{
				Gateway: []string{self, "run"}, Sweeper: []string{self, "demo", "--sweep"}, Out: cmd.OutOrStdout(), Keep: keep,
			})
		},
	}
	c.Flags().BoolVar(&keep, "keep", false, "keep the gateways and traffic running after the demo so that you can explore the console")
	c.Flags().BoolVar(&sweep, "sweep", false, "clean up after the parent process")
	c.Flag("sweep").Hidden = true
	return c
}

func runDemos(ctx context.Context, demos []demo.Demo, o demo.Options) error {
	const row = "%-13s %-7s %-7s %-5s %s\n"
	table := fmt.Sprintf(row, "DEMO", "RESULT", "CHECKS", "TIME", "PROMISE")
	var failures []error
	for _, d := range demos {
		outcome, err := d.Run(ctx, o)
		checks, result := outcome.Passed+outcome.Failed, "ok"
		if err == nil && outcome.Failed > 0 {
			err = fmt.Errorf("%d of %d checks failed", outcome.Failed, checks)
		}
		if err != nil {
			result, failures = "FAIL", append(failures, fmt.Errorf("demo %s: %w", d.Name, err))
		}
		if len(demos) == 1 || ctx.Err() != nil {
			return errors.Join(failures...)
		}
		fmt.Fprintln(o.Out)
		table += fmt.Sprintf(row, d.Name, result, fmt.Sprintf("%d/%d", outcome.Passed, checks), fmt.Sprintf("%.0f s", outcome.Took.Seconds()), d.Promise)
	}
	fmt.Fprint(o.Out, table)
	return errors.Join(failures...)
}
