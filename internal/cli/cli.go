// Package cli implements the weir command line. Commands either work on a configuration, through package app, or call the admin API
// of a running gateway.
package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	exitFine   = 0
	exitFailed = 1
	exitUsage  = 2
	exitUnread = 3 // too many lines of a log were not understood
)

// exitError is an error with its own exit code.
type exitError struct {
	error
	code int
}

// Execute runs a command line and returns the exit code. An empty version is taken from the build information.
func Execute(version string, args []string) int {
	if info, ok := debug.ReadBuildInfo(); ok && version == "" && info.Main.Version != "(devel)" {
		version = info.Main.Version
	}
	root := rootCommand(cmp.Or(version, "devel"))
	root.SetArgs(args)
	err := root.Execute()
	if err == nil {
		return exitFine
	}
	fmt.Fprintln(os.Stderr, err)
	if errors.As(err, new(usageError)) {
		fmt.Fprintln(os.Stderr, "see weir --help")
		return exitUsage
	}
	if e, ok := errors.AsType[exitError](err); ok {
		return e.code
	}
	return exitFailed
}

func rootCommand(version string) *cobra.Command {
	root := &cobra.Command{
		Use:   "weir",
		Short: "An API gateway with fleet-wide rate limits",
		Long: `Weir is an API gateway. It terminates TLS, routes requests to health-checked pools and enforces rate limits.
A fleet of gateways shares one limit and one overload control, without a database: try "weir demo distributed".
The examples in this help run on config.example.yaml. Those about billing use the tutorial "Sell an API with three plans".

` + precedence,
		Example: `  weir init
  weir run -c config.yaml
  weir validate -c config.yaml
  weir explain -c config.yaml GET http://localhost:8000/orders`,
		PersistentPreRunE: refuseEmptyFlags,

		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       version,
		Args:          unknownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	root.SetVersionTemplate("weir version {{.Version}}" + commitSuffix(buildSettings()) + "\n")
	addGroup(root, "Get started", initCommand(), runCommand(), demoCommand())
	addGroup(root, "Configure a gateway",
		validateCommand(), diffCommand(), configCommand(), explainCommand(), reloadCommand(), schemaCommand(), translateCommand())
	addGroup(root, "Control traffic",
		policiesCommand(), checkCommand(), blockCommand(), unblockCommand(), blocksCommand(), penaltiesCommand(),
		refusalsCommand(), switchesCommand(), purgeCommand())
	addGroup(root, "Test limits", simulateCommand(), suggestCommand(), loadCommand())
	addGroup(root, "Manage customers and billing", customersCommand(), apiKeysCommand(), usageCommand(), invoiceCommand())
	addGroup(root, "Monitor", statusCommand(), poolsCommand(), routesCommand(), backpressureCommand(),
		alertsCommand(), eventsCommand(), withCSV(anomaliesCommand()), forecastCommand())
	addGroup(root, "Operate a fleet", changesCommand(), controlCommand(), keygenCommand())
	root.AddCommand(versionCommand(), manCommand())
	separateConnectionFlags(root)
	return root
}
