package cli

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

// fleetStarter is the README's file for three hosts.
//
//go:embed fleet.yaml
var fleetStarter string

const fleetSteps = `wrote %[1]s. Put your addresses in join and endpoints, and your servers' size in connections.max.
Then copy the file to each host.
Generate one key with "%[2]s keygen", and start each gateway with it and with its name from control.members:

  WEIR_CLUSTER_KEY=… %[2]s %[3]s --node.name gw-1
`

func initCommand() *cobra.Command {
	var forFleet bool
	c := &cobra.Command{
		Use: "init [FILE]", Short: "Create a starter configuration file", Args: args(cobra.MaximumNArgs(1)),
		Long:    "Write a short, commented configuration to config.yaml or to FILE (- for standard output). Existing files are never overwritten.",
		Example: "  weir init\n  weir init gateway.yaml\n  weir init --fleet fleet.yaml",
		RunE: func(cmd *cobra.Command, a []string) error {
			text, steps := starter, "wrote %s; start the gateway with: %s %s\n"
			if forFleet {
				text, steps = fleetStarter, fleetSteps
			}
			path, next := defaultFiles[0], "run"
			if len(a) > 0 {
				path, next = a[0], fmt.Sprintf("run -c %q", a[0])
			}
			if path == "-" {
				_, err := io.WriteString(cmd.OutOrStdout(), text)
				return err
			}
			f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
			if errors.Is(err, fs.ErrExist) {
				return fmt.Errorf("%s already exists and was not changed: run weir init FILE to write to another file", path)
			}
			if err != nil {
				return err
			}
			_, err = f.WriteString(text)
			if err = errors.Join(err, f.Close()); err != nil {
				return errors.Join(err, os.Remove(path))
			}
			fmt.Fprintf(cmd.OutOrStdout(), steps, path, os.Args[0], next)
			return nil
		},
	}
	c.Flags().BoolVar(&forFleet, "fleet", false, "write a file for three hosts that share one rate limit and one overload control")
	return c
}
