package report

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// Table is a header and rows. Callers of the gateway choose some of its cells, so both formats defuse them.
type Table [][]string

// formula finds the start of a formula. Spreadsheets in many locales also begin a cell at a semicolon.
var formula = regexp.MustCompile(`(^|[;\t\r\n])([\s"]*[-=+@＝＋－＠])`)

var negative = regexp.MustCompile(`^-[0-9]+(\.[0-9]+)?$`)

// isFigure reports whether a column is one in which an invoice may have a negative number.
func isFigure(header []string, column int) bool {
	return column < len(header) && (header[column] == "quantity" || header[column] == "amount")
}

// CSV returns the table with an apostrophe before anything that a spreadsheet would run.
func (t Table) CSV() []byte {
	var b bytes.Buffer
	_ = WriteCSV(&b, slices.Values(t)) // a buffer takes everything
	return b.Bytes()
}

// WriteCSV is Table.CSV for rows that are made one at a time. The first is the header.
func WriteCSV(to io.Writer, rows iter.Seq[[]string]) error {
	w := csv.NewWriter(to)
	var header, cells []string
	for row := range rows {
		if header == nil {
			header = row
		}
		cells = append(cells[:0], row...)
		for i, cell := range row {
			if strings.ContainsAny(cell, "-=+@＝＋－＠") && !(isFigure(header, i) && negative.MatchString(cell)) {
				cells[i] = formula.ReplaceAllString(cell, "$1'$2")
			}
		}
		if err := w.Write(cells); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}

// Text returns the table in columns, for a terminal.
func (t Table) Text() []byte {
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for n, row := range t {
		cells := make([]string, len(row))
		for i, cell := range row {
			if n == 0 {
				cell = strings.ToUpper(cell)
			} else if strings.ContainsFunc(cell, func(r rune) bool { return !strconv.IsPrint(r) }) {
				cell = strconv.Quote(cell)
			}
			cells[i] = cmp.Or(cell, "-")
		}
		_, _ = w.Write([]byte(strings.Join(cells, "\t") + "\n"))
	}
	_ = w.Flush()
	return b.Bytes()
}
