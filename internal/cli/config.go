package cli

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/app"
	"weir/internal/base/printable"
	"weir/internal/cluster"
	"weir/internal/config"
)

// validation is what weir validate --json prints.
type validation struct {
	Valid    bool          `json:"valid"`
	File     string        `json:"file,omitempty"`
	Faults   config.Faults `json:"faults"`
	Warnings config.Faults `json:"warnings"`
}

func validateCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use: "validate [FILE]", Short: "Check a configuration file", Args: args(cobra.MaximumNArgs(1)),
		Long: `Check a configuration file and everything it references. All errors are shown at once, as file:line:col: message.
Warnings, such as an expired certificate or a route that can never match, don't affect the exit code.`,
		Example: "  weir validate config.yaml\n  weir validate -c - --json < config.yaml",
		RunE: func(cmd *cobra.Command, a []string) error {
			var faults, warnings config.Faults
			conf, name, err := loadConfig(cmd, a...)
			if err == nil {
				warnings, err = app.Validate(conf)
			}
			if asJSON {
				if err != nil && !errors.As(err, &faults) {
					faults = config.Faults{{File: name, Message: err.Error()}}
				}
				return errors.Join(err, writeJSON(cmd.OutOrStdout(), validation{err == nil, name, append(config.Faults{}, faults...), append(config.Faults{}, warnings...)}))
			}
			if err != nil {
				return err
			}
			printWarnings(cmd.ErrOrStderr(), warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "%s: fine (%s, %s, %s, %s)\n", name,
				printable.Count(len(conf.Listeners), "listener"), printable.Count(len(conf.Routes), "route"),
				printable.Count(len(conf.Pools), "pool"), printable.Count(len(conf.Policies), "policy"))
			return nil
		},
	}
	configFlag(c)
	jsonFlag(c, &asJSON)
	return c
}

func printWarnings(w io.Writer, warnings config.Faults) {
	for _, f := range warnings {
		f.Message = "warning: " + f.Message
		fmt.Fprintln(w, f)
	}
}

func reloadCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "reload", Short: "Reload a running gateway's configuration file", Args: args(cobra.NoArgs),
		Example: "  weir reload --admin http://127.0.0.1:8080",
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := call(cmd.Context(), &gw, api.Reload, api.None{})
			if err != nil {
				return err
			}
			printWarnings(cmd.ErrOrStderr(), answer.Warnings)
			fmt.Fprintf(cmd.OutOrStdout(), "reloaded, configuration %s\n", answer.Hash)
			return nil
		},
	}
	gw.add(c)
	return c
}

func schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use: "schema", Short: "Print the JSON Schema of the configuration", Args: args(cobra.NoArgs), Example: "  weir schema > weir.schema.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(config.Schema())
			return err
		},
	}
}

func keygenCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keygen", Short: "Generate a key for cluster.key", Args: args(cobra.NoArgs),
		Long:    "Print 32 random bytes in base64. A cluster's gateways encrypt their traffic with this key.",
		Example: "  export WEIR_CLUSTER_KEY=$(weir keygen)",
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), cluster.NewKey()) //nolint:errcheck // nobody is there to be told
			return nil
		},
	}
}
