package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// table aligns the cells of consecutive rows. A line of text ends such a block. Nothing is sure to be written before flush.
type table struct {
	w      *tabwriter.Writer
	blocks int // number of blocks so far
}

// newTable returns a table whose first row is columns, if there are any.
func newTable(out io.Writer, columns ...any) *table {
	t := &table{w: tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)}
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

// block adds rows under their own heading, and an empty line between two blocks. It adds nothing without rows.
func (t *table) block(rows [][]any, columns ...any) {
	if len(rows) == 0 {
		return
	}
	if t.blocks > 0 {
		t.linef("")
	}
	t.blocks++
	t.row(columns...)
	for _, row := range rows {
		t.row(row...)
	}
}

// decimal formats a number for a cell. It has a decimal below 10, and never shows a small value as 0.
func decimal(x float64) string {
	switch {
	case x > 0 && x < 0.05:
		return "<0.1"
	case x < 10:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", x), ".0")
	}
	return fmt.Sprintf("%.0f", x)
}

func percentage(share float64) string { return decimal(100*share) + "%" }

// linef adds a line of text.
func (t *table) linef(format string, a ...any) { fmt.Fprintf(t.w, format+"\n", a...) }

// flush writes the table.
func (t *table) flush() error { return t.w.Flush() }

// jsonFlag adds --json to c. Change its Usage if the command prints something special.
func jsonFlag(c *cobra.Command, asJSON *bool) { c.Flags().BoolVar(asJSON, "json", false, "print JSON") }
