package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var update = flag.Bool("update", false, "write docs/cli.md")

// TestReference holds docs/cli.md to the commands' help.
func TestReference(t *testing.T) {
	const path = "../../docs/cli.md"
	got := reference(rootCommand(""))
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || got != string(want) {
		t.Errorf("%s is not what the commands say (%v): run make reference", path, err)
	}
}

// commandsBelow lists the commands that help shows, each before its own.
func commandsBelow(parent *cobra.Command) (all []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(append(all, c), commandsBelow(c)...)
		}
	}
	return all
}

// visibleFlags returns a command's own flags as rows of a table.
func visibleFlags(c *cobra.Command) (rows []string) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default `" + f.DefValue + "`)"
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s |\n", name, strings.ReplaceAll(usage, "|", `\|`)))
	})
	return rows
}

func reference(root *cobra.Command) string {
	const flagsHead = "\n| Flag | Meaning |\n|---|---|\n"
	reload, _, _ := root.Find([]string{"reload"})
	connection := slices.DeleteFunc(visibleFlags(reload), func(row string) bool { return strings.Contains(row, "--json") })

	var b strings.Builder
	b.WriteString("# Command reference\n\nMade from the commands' help by `make reference`. `weir COMMAND --help` and `man weir` say the same.\n" +
		"A command exits with 0 on success, 1 on failure, and 2 for an invalid command line, unless it says otherwise.\n\n" +
		"| Command | Purpose |\n|---|---|\n")
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() {
			fmt.Fprintf(&b, "| [`%s`](#weir-%[1]s) | %s |\n", c.Name(), c.Short)
		}
	}
	b.WriteString("\n## Connection flags\n\nCommands that call a gateway take these.\n" + flagsHead + strings.Join(connection, ""))
	for _, c := range commandsBelow(root) {
		heading := "##"
		if c.Parent() != root {
			heading = "###"
		}
		fmt.Fprintf(&b, "\n%s %s\n\n```text\n%s\n\n%s\n```\n", heading, c.CommandPath(), c.UseLine(), strings.TrimSpace(cmp.Or(c.Long, c.Short)))
		all := visibleFlags(c)
		own := slices.DeleteFunc(slices.Clone(all), func(row string) bool { return slices.Contains(connection, row) })
		if len(own) > 0 {
			b.WriteString(flagsHead + strings.Join(own, ""))
		}
		if len(own) < len(all) {
			b.WriteString("\nIt takes the [connection flags](#connection-flags).\n")
		}
		if c.Example != "" {
			fmt.Fprintf(&b, "\n```sh%s\n```\n", strings.ReplaceAll("\n"+strings.TrimRight(c.Example, "\n"), "\n  ", "\n"))
		}
	}
	return b.String()
}
