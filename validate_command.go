package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"weir/config"
	"weir/gateway"
	"weir/telemetry"
	"weir/tls"
)

// validation is what weir validate --json prints.
type validation struct {
	Valid    bool    `json:"valid"`
	File     string  `json:"file,omitempty"`
	Faults   []fault `json:"faults"`
	Warnings []fault `json:"warnings"`
}

func validateCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use: "validate [FILE]", Short: "Check a configuration file", Args: args(cobra.MaximumNArgs(1)),
		Long: `Check a configuration file and everything it names. All faults are shown at once, as file:line:col: message.
Warnings, such as an expired certificate or a route that can never match, leave the exit code at 0.`,
		Example: "  weir validate config.yaml\n  weir validate -c - --json < config.yaml",
		RunE: func(cmd *cobra.Command, a []string) error {
			var conf *config.Config
			var faults, warnings config.Faults
			source, err := findConfig(cmd, a...)
			if err == nil {
				conf, err = source.load()
			}
			if err == nil {
				warnings, err = validate(conf)
			}
			if asJSON {
				if err != nil && !errors.As(err, &faults) {
					faults = config.Faults{{File: source.name, Message: err.Error()}}
				}
				return errors.Join(err, writeJSON(cmd.OutOrStdout(), validation{err == nil, source.name, faultsOf(faults), faultsOf(warnings)}))
			}
			if err != nil {
				return err
			}
			printWarnings(cmd.ErrOrStderr(), faultsOf(warnings))
			fmt.Fprintf(cmd.OutOrStdout(), "%s: fine (%d listeners, %d routes, %d pools, %d policies)\n", source.name, len(conf.Listeners), len(conf.Routes), len(conf.Pools), len(conf.Policies))
			return nil
		},
	}
	configFlag(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// validate returns the warnings of a configuration, or why a gateway cannot run it.
func validate(conf *config.Config) (warnings config.Faults, err error) {
	snap, _, err := compile(conf)
	if err != nil {
		return nil, err
	}
	snap.Discard()
	return conf.Warnings(time.Now()), nil
}

// faultsOf never returns nil, so that JSON has an empty list.
func faultsOf(faults config.Faults) []fault {
	list := make([]fault, len(faults))
	for i, f := range faults {
		list[i] = fault(f)
	}
	return list
}

func printWarnings(w io.Writer, warnings []fault) {
	for _, f := range warnings {
		f.Message = "warning: " + f.Message
		fmt.Fprintln(w, f)
	}
}

// compile checks what config cannot: it builds everything and starts nothing.
func compile(conf *config.Config) (*gateway.Snapshot, *gateway.Gateway, error) {
	if err := checkCluster(conf); err != nil {
		return nil, nil, err
	}
	log := slog.New(slog.DiscardHandler)
	gw := gateway.New(gateway.Options{Hub: telemetry.NewHub(), Log: log})
	snap, err := gw.Compile(conf)
	if err != nil {
		return nil, nil, err
	}
	if servesTLS(conf) {
		if _, err := tls.NewStore(tlsOptions(conf, log)); err != nil {
			snap.Discard()
			return nil, nil, err
		}
	}
	return snap, gw, nil
}
