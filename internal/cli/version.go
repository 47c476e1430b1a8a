package cli

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// buildCommit is set with -X weir/internal/cli.buildCommit for builds in which Go can't read the repository, such as the container image.
var buildCommit string

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version and the commit it was built from", Args: args(cobra.NoArgs), Example: "  weir version",
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "weir %s %s %s/%s%s\n",
				cmd.Root().Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, commitSuffix(buildSettings()))
		},
	}
}

func buildSettings() map[string]string {
	settings := map[string]string{}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			settings[s.Key] = s.Value
		}
	}
	return settings
}

// commitSuffix returns the end of a version line.
func commitSuffix(settings map[string]string) string {
	modified := ""
	if settings["vcs.modified"] == "true" {
		modified = ", modified"
	}
	return fmt.Sprintf(" (commit %.12s%s)", cmp.Or(buildCommit, settings["vcs.revision"], "unknown"), modified)
}
