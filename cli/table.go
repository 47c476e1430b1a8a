package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// table aligns the cells of consecutive rows. A line of text ends such a block. Nothing is sure to be written before flush.
type table struct{ w *tabwriter.Writer }

// newTable returns a table whose first row is columns, if there are any.
func newTable(out io.Writer, columns ...any) *table {
	t := &table{tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)}
	if len(columns) > 0 {
		t.row(columns...)
	}
	return t
}

// row adds a row. A cell prints as with %v, but on one line and without control characters.
func (t *table) row(cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = oneLine(fmt.Sprint(cell))
	}
	t.linef("%s", strings.Join(texts, "\t"))
}

// linef adds a line of text.
func (t *table) linef(format string, a ...any) { fmt.Fprintf(t.w, format+"\n", a...) }

// flush writes the table.
func (t *table) flush() error { return t.w.Flush() }

// jsonFlag adds --json to c. Change its Usage if the command prints something special.
func jsonFlag(c *cobra.Command, asJSON *bool) { c.Flags().BoolVar(asJSON, "json", false, "print JSON") }
