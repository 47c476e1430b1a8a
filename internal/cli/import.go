package cli

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"weir/internal/config"
	"weir/internal/config/ratelimit"
)

func translateCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "import", Short: "Convert another program's configuration", Args: unknownCommand,
		Example: "  weir import ratelimit limits.yaml > config.yaml",
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(importRatelimitCommand())
	return c
}

func importRatelimitCommand() *cobra.Command {
	var scope string
	c := &cobra.Command{
		Use: "ratelimit FILE...", Short: "Convert envoyproxy/ratelimit files to a weir configuration", Args: args(cobra.MinimumNArgs(1)),
		Long: `Print a weir configuration that gives Envoy the same responses as envoyproxy/ratelimit would with these files.
Directories are read recursively, and - reads standard input. Files with the same domain are merged.
For a Kubernetes manifest, the files in its ConfigMaps are imported.
Anything that can't be converted is reported on standard error.`,
		Example: "  weir import ratelimit /data/ratelimit/config > config.yaml\n  weir import ratelimit --scope strict shop.yaml search.yaml",
		RunE: func(cmd *cobra.Command, paths []string) error {
			if !slices.Contains([]string{"local", "cluster", "strict"}, scope) {
				return usageError{fmt.Errorf("--scope %q: use local, cluster or strict", scope)}
			}
			found, err := findRatelimitFiles(paths)
			printWarnings(cmd.ErrOrStderr(), found.leftOut)
			if err != nil {
				return err
			}
			sources, failed := readPolicies(found.files, cmd.InOrStdin(), maxStdin)
			if len(failed) > 0 {
				return errors.Join(failed...)
			}
			var files []config.Source
			for _, s := range sources {
				files = append(files, config.Source{Name: s.file, Text: s.text})
			}
			text, notes, err := ratelimit.Import(files, scope)
			if err != nil {
				return err
			}
			printWarnings(cmd.ErrOrStderr(), notes)
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	c.Flags().StringVar(&scope, "scope", "cluster", "the scope of the policies: local, cluster or strict")
	return c
}
