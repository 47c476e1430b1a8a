package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"weir/config"
)

// defaultFiles are tried in order when the command line names no configuration.
var defaultFiles = []string{"config.yaml", "/etc/weir/config.yaml"}

var errNoConfig = errors.New("there is no file config.yaml here or in /etc/weir: name one with -c FILE, or create one with weir init")

// maxStdin bounds a configuration on standard input.
const maxStdin = 64 << 20

// configSource is where a configuration comes from: a file, or a text that never changes.
type configSource struct {
	name    string // the file's path, or what messages call the text
	text    []byte // nil for a file
	example bool   // text is the built-in example
}

// load reads the configuration, and the secrets and files that it names.
func (s configSource) load() (*config.Config, error) {
	if s.text == nil {
		return config.Load(s.name, os.LookupEnv)
	}
	return config.Parse(s.name, s.text, os.LookupEnv)
}

func configFlag(c *cobra.Command) {
	c.Flags().StringP("config", "c", "", "configuration file, or - for standard input (default config.yaml, here or in /etc/weir)")
}

// findConfig returns the configuration that -c or an argument names, or else the first default file, or errNoConfig.
func findConfig(cmd *cobra.Command, named ...string) (configSource, error) {
	if flag := cmd.Flag("config"); flag.Changed {
		named = append(named, flag.Value.String())
	}
	switch {
	case len(named) == 0:
		for _, path := range defaultFiles {
			// A broken link or an unreadable file counts as found: falling back would hide the mistake.
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				return configSource{name: path}, nil
			}
		}
		return configSource{}, errNoConfig
	case len(named) > 1:
		return configSource{}, usageError{fmt.Errorf("%s: name the file as an argument or with -c, not both", cmd.Name())}
	case named[0] == "":
		return configSource{}, errors.New("the name of the configuration file is empty")
	case named[0] != "-":
		return configSource{name: named[0]}, nil
	}
	text, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxStdin+1))
	switch {
	case err != nil:
		return configSource{}, fmt.Errorf("read standard input: %w", err)
	case len(text) == 0:
		return configSource{}, errors.New("standard input is empty: pipe a configuration into it")
	case len(text) > maxStdin:
		return configSource{}, fmt.Errorf("standard input has more than %d MiB", maxStdin>>20)
	}
	return configSource{name: "<stdin>", text: text}, nil
}
