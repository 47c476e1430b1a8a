package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/files/textfile"
)

// defaultFiles are tried in order when the command line names no configuration.
var defaultFiles = []string{"config.yaml", filepath.Join(system.ConfigDir(), "config.yaml")}

var errNoConfig = fmt.Errorf("no config.yaml found in the current directory or in %s: specify a file with -c FILE, or create one with weir init",
	system.ConfigDir())

// maxStdin bounds a configuration on standard input.
const maxStdin = 64 << 20

// precedence is the help on overrides.
const precedence = `Flags (--node.name) override environment variables (WEIR_NODE_NAME), which override the configuration file and the defaults.
Every single-value key that is not inside a list has a flag and an environment variable.`

func configFlag(c *cobra.Command) {
	c.Flags().StringP("config", "c", "", "configuration file, or - for standard input (default config.yaml in the current directory or "+system.ConfigDir()+")")
	config.AddFlags(c.Flags(), "node.name", "node.data_dir", "admin.address", "telemetry.log.level")
}

// findConfig returns the configuration that -c or an argument names, or else the first default file, or errNoConfig.
func findConfig(cmd *cobra.Command, named ...string) (config.Source, error) {
	if flag := cmd.Flag("config"); flag.Changed {
		named = append(named, flag.Value.String())
	}
	switch {
	case len(named) == 0:
		for _, path := range defaultFiles {
			// A broken link or an unreadable file counts as found: falling back would hide the mistake.
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				return config.Source{Name: path, Flags: cmd.Flags()}, nil
			}
		}
		return config.Source{Flags: cmd.Flags()}, errNoConfig
	case len(named) > 1:
		return config.Source{}, usageError{fmt.Errorf("%s: specify the configuration file as an argument or with -c, not both", cmd.Name())}
	case named[0] == "":
		return config.Source{}, errors.New("the configuration file name is empty")
	case named[0] != "-":
		return config.Source{Name: named[0], Flags: cmd.Flags()}, nil
	}
	text, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxStdin+1))
	switch {
	case err != nil:
		return config.Source{}, fmt.Errorf("reading standard input: %w", err)
	case len(text) == 0:
		return config.Source{}, errors.New("standard input is empty: pipe a configuration into it")
	case len(text) > maxStdin:
		return config.Source{}, fmt.Errorf("standard input exceeds the limit of %d MiB", maxStdin>>20)
	}
	return config.Source{Name: "<stdin>", Text: text, Flags: cmd.Flags()}, nil
}

// readInput returns the content of a file, or of standard input for -. Its errors name the input, and the limit if that is exceeded.
func readInput(cmd *cobra.Command, name string, limit int64) ([]byte, error) {
	if name != "-" {
		return textfile.ReadFile(name, limit)
	}
	data, err := textfile.ReadAll(cmd.InOrStdin(), limit)
	if err != nil {
		return nil, fmt.Errorf("standard input: %w", err)
	}
	return data, nil
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// writeBody prints a response body, indented.
func writeBody(w io.Writer, body []byte) error { return writeJSON(w, json.RawMessage(body)) }

// usageError is a mistake in the command line.
type usageError struct{ error }

// args wraps a check of arguments so that its errors count as usage errors.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usageError{fmt.Errorf("%s: %w", cmd.Name(), err)}
		}
		return nil
	}
}

// neverEmpty lists the flags whose absence means forever, now or everything, and what each one takes. An unset shell variable
// must not have that effect.
var neverEmpty = map[string]string{
	"for":       "a duration such as 1h",
	"from":      "a date",
	"until":     "a date or a duration",
	"expires":   "a date, a duration or never",
	"overlap":   "a duration such as 24h",
	"customer":  "a customer's name",
	"api-key":   "an API key",
	"endpoint":  "a request path",
	"share":     "a percentage",
	"off-above": "a load such as 0.8, or never",
}

// refuseEmptyFlags runs before every command. An empty filter of a report is harmless, so only writes and checks are refused.
func refuseEmptyFlags(cmd *cobra.Command, _ []string) (err error) {
	writes := cmd.Flags().Lookup("note") != nil
	if !writes && cmd.Name() != "check" {
		return nil
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		wanted, listed := neverEmpty[f.Name]
		if listed && f.Value.Type() == "string" && f.Value.String() == "" {
			err = usageError{fmt.Errorf("--%s is empty: specify %s, or omit the flag", f.Name, wanted)}
		}
	})
	return err
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// unknownCommand rejects the arguments of a command that only groups others.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q", args[0])
	cmd.SuggestionsMinimumDistance = 2
	if s := cmd.SuggestionsFor(args[0]); len(s) > 0 {
		err = fmt.Errorf("%w; did you mean %q?", err, s[0])
	}
	return usageError{err}
}

// loadConfig loads the configuration that findConfig finds.
func loadConfig(cmd *cobra.Command, named ...string) (conf *config.Config, name string, err error) {
	source, err := findConfig(cmd, named...)
	if err == nil {
		conf, err = source.Load()
	}
	return conf, source.Name, err
}
