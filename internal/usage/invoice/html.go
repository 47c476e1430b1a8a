package invoice

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"weir/internal/base/printable"
	"weir/internal/usage/report"
)

//go:embed invoice.html
var pageSource string

var page = sync.OnceValue(func() *template.Template {
	functions := template.FuncMap{"period": period, "grouped": grouped, "caption": caption, "inOrder": inOrder, "noun": Noun}
	return template.Must(template.New("invoice").Funcs(functions).Parse(pageSource))
})

// HTML returns the invoices of one payer as a page that can be sent to that payer. It refuses a statement with several payers.
func (s *Statement) HTML() ([]byte, error) {
	if len(s.Invoices) == 0 {
		return nil, report.Invalid("there is no invoice to show: check the month and the filter")
	}
	payer := s.Invoices[0].Payer
	if slices.ContainsFunc(s.Invoices, func(in Invoice) bool { return !maps.Equal(in.Payer, payer) }) {
		return nil, report.Invalid(fmt.Sprintf("an HTML page covers one billing account, but there are %d invoices: "+
			"choose one with a filter such as --where %s=NAME, or write all pages with --out DIR", len(s.Invoices), firstDimension(s.Invoices)))
	}
	var b bytes.Buffer
	err := page().Execute(&b, s)
	return b.Bytes(), err
}

func firstDimension(invoices []Invoice) string {
	for _, in := range invoices {
		if len(in.Payer) > 0 {
			return slices.Sorted(maps.Keys(in.Payer))[0]
		}
	}
	return ""
}

// inOrder returns the names of details as a letter would begin, and then by the alphabet.
func inOrder(details map[string]string) []string {
	weight := map[string]int{"company": -3, "name": -2, "address": -1}
	return slices.SortedFunc(maps.Keys(details), func(a, b string) int { return cmp.Or(weight[a]-weight[b], cmp.Compare(a, b)) })
}

// caption writes the name of a detail, such as tax_number, as "Tax number".
func caption(name string) string {
	_, size := utf8.DecodeRuneInString(name)
	return strings.ToUpper(name[:size]) + strings.ReplaceAll(name[size:], "_", " ")
}

// period writes a span as people read it: whole days include the last one.
func period(from, to time.Time) string {
	if from.Hour() == 0 && to.Hour() == 0 {
		return from.Format(time.DateOnly) + " to " + to.Add(-time.Hour).Format(time.DateOnly)
	}
	const layout = "2006-01-02 15:04"
	return from.Format(layout) + " to " + to.Format(layout)
}

// grouped writes a quantity with a narrow space between thousands, which no locale takes for a decimal mark.
func grouped(n int64) string {
	if n > -10_000 && n < 10_000 {
		return strconv.FormatInt(n, 10)
	}
	return printable.Grouped(n, "\u202f")
}

// Noun returns a plural unit, such as "units" or "bytes_out", in the form that follows a quantity.
func Noun(quantity int64, unit string) string {
	if quantity != 1 && quantity != -1 {
		return unit
	}
	if len(unit) <= len("ms") { // an abbreviation
		return unit
	}
	if direction, ok := strings.CutPrefix(unit, "bytes_"); ok {
		return "byte_" + direction
	}
	for _, ending := range pluralEndings {
		if stem, ok := strings.CutSuffix(unit, ending.plural); ok {
			return stem + ending.singular
		}
	}
	return unit
}

// pluralEndings are the endings of regular English plurals. The first match applies.
var pluralEndings = []struct{ plural, singular string }{
	{"sses", "ss"}, {"ches", "ch"}, {"shes", "sh"}, {"xes", "x"}, {"ries", "ry"}, {"ss", "ss"}, {"s", ""},
}
