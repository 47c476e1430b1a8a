package cli

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

func manCommand() *cobra.Command {
	return &cobra.Command{
		Use: "man", Short: "Print the manual page weir(1)", Hidden: true, Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			root, w := cmd.Root(), bufio.NewWriter(cmd.OutOrStdout())
			fmt.Fprintf(w, ".TH WEIR 1 \"\" \"weir %s\" \"User Commands\"\n.SH NAME\nweir \\- %s\n", root.Version, root.Short)
			fmt.Fprintf(w, ".SH SYNOPSIS\n.B weir\nCOMMAND [flags]\n.SH DESCRIPTION\n%s\n.SH COMMANDS\n", roff(root.Long))
			manCommands(w, root)
			fmt.Fprint(w, ".SH FILES\n./config.yaml, /etc/weir/config.yaml\n.SH EXIT STATUS\n0 on success, 1 on failure, 2 for an invalid command line.\n")
			return w.Flush()
		},
	}
}

// manCommands writes a subsection for each command below parent.
func manCommands(w io.Writer, parent *cobra.Command) {
	for _, c := range parent.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		fmt.Fprintf(w, ".SS %s\n%s\n", roff(c.UseLine()), roff(cmp.Or(c.Long, c.Short)))
		for _, block := range []string{c.LocalFlags().FlagUsagesWrapped(72), c.Example} {
			if block != "" {
				fmt.Fprintf(w, ".PP\n.nf\n%s\n.fi\n", roff(block))
			}
		}
		manCommands(w, c)
	}
}

// roff escapes text for a manual page.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "\n.", "\n\\&.").Replace(strings.TrimRight(text, "\n"))
}
