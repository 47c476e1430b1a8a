// Package csvseries reads a time series from CSV as spreadsheets, databases and dashboards export it.
//
// It finds the delimiter, the header and the two columns by itself. One way of writing dates and numbers must fit a whole column.
package csvseries

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/files/textfile"
)

// maxPreamble is how many rows of titles and headers may precede the data.
const maxPreamble = 50

// Options settle what a file leaves open.
type Options struct {
	Column string // the values' column, by its name or its number from 1
	Dates  string // dmy or mdy: how to read 01/02/2026
}

// Point is one row. A time without a zone is in UTC.
type Point struct {
	Time  time.Time
	Value float64
}

type row struct {
	line  int
	cells []string
}

func (r row) cell(i int) string {
	if i >= len(r.cells) {
		return ""
	}
	return r.cells[i]
}

type table struct {
	header row
	rows   []row
	times  int // the column
	comma  rune
	notes  []string
}

// Read returns the points in the file's order. The notes say what it skipped or assumed.
func Read(data []byte, o Options) (points []Point, notes []string, err error) {
	if len(data) > MaxBytes {
		return nil, nil, fmt.Errorf("%w of %s: %s", textfile.ErrTooLarge, textfile.FormatSize(MaxBytes), shorten)
	}
	if data, err = textfile.Decode(data); err != nil {
		return nil, nil, err
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ", "\u202f", " ", "\u2212", "-").Replace(string(data))
	if err := checkLines(text); err != nil {
		return nil, nil, err
	}
	var t *table
	for _, comma := range "\t;|, " {
		if err := checkCells(text, comma); err != nil {
			return nil, nil, err
		}
		if t = split(text, comma); t != nil {
			break
		}
	}
	if t == nil {
		return nil, nil, errors.New(`no row has a time and a number: use rows such as "2026-03-02 14:05:00,17"`)
	}
	column, err := t.valueColumn(o.Column)
	if err != nil {
		return nil, nil, err
	}
	all := len(t.rows)
	if t.rows = slices.DeleteFunc(t.rows, func(r row) bool { return isMissing(r.cell(column)) }); len(t.rows) < all {
		t.notes = append(t.notes, fmt.Sprintf("skipped %d of %d rows because they have no value", all-len(t.rows), all))
	}
	times, badTime := t.readTimes(o.Dates)
	values, badValue := t.readValues(column)
	if err := cmp.Or(badTime, badValue); err != nil {
		return nil, nil, err
	}
	for i, at := range times {
		points = append(points, Point{at, values[i]})
	}
	return points, t.notes, nil
}

// split returns the rows from the first that has a time and a number. It returns nil if this delimiter yields none.
func split(text string, comma rune) *table {
	t := &table{comma: comma}
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comma, reader.Comment, reader.FieldsPerRecord, reader.LazyQuotes, reader.TrimLeadingSpace = comma, '#', -1, true, comma != '\t'
	for tried := 0; tried < maxPreamble || len(t.rows) > 0; {
		cells, err := reader.Read()
		if err != nil { // with these settings, only at the end
			break
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		line, _ := reader.FieldPos(0)
		if strings.Join(cells, "") != "" && !slices.Equal(cells, t.header.cells) {
			t.add(row{line, cells})
		}
		if t.header.line == line {
			tried++
		}
	}
	if len(t.rows) == 0 {
		return nil
	}
	if last := t.rows[len(t.rows)-1]; !isTime(last.cell(t.times)) {
		t.rows, t.notes = t.rows[:len(t.rows)-1], append(t.notes, fmt.Sprintf("skipped line %d, which has no time", last.line))
	}
	return t
}

func (t *table) add(r row) {
	for i := 1; i < len(r.cells); i++ { // a date and its time of day in two columns
		if timeOfDay.MatchString(r.cells[i]) && dateOnly.MatchString(r.cells[i-1]) {
			r.cells[i-1], r.cells[i] = r.cells[i-1]+" "+r.cells[i], ""
		}
	}
	if len(t.rows) > 0 {
		t.rows = append(t.rows, r)
		return
	}
	if t.times = t.timeColumn(r); t.times < 0 {
		t.header = r
		return
	}
	for i, c := range r.cells {
		if i != t.times && isNumber(c) {
			t.rows = []row{r}
			return
		}
	}
	t.notes = []string{fmt.Sprintf("skipped everything up to line %d, which has a time but no numeric value", r.line)}
}

// timeColumn prefers a written date or a column named for time, because a large value also looks like a Unix time.
func (t *table) timeColumn(r row) int {
	for i, c := range r.cells {
		if isTime(c) && (!isNumber(c) || strings.Contains(strings.ToLower(t.header.cell(i)), "time")) {
			return i
		}
	}
	return slices.IndexFunc(r.cells, isTime)
}

func (t *table) valueColumn(name string) (int, error) {
	var numeric []int
	var choices []string
	for i, c := range t.rows[0].cells {
		title, number := t.header.cell(i), strconv.Itoa(i+1)
		switch isIndex := i == 0 && title == "" && len(t.header.cells) > 2; {
		case i == t.times:
		case name == number || strings.EqualFold(title, cmp.Or(name, "value")):
			return i, nil
		case isNumber(c) && !isIndex:
			numeric, choices = append(numeric, i), append(choices, cmp.Or(title, number))
		}
	}
	if name != "" || len(numeric) != 1 {
		return 0, fmt.Errorf("line %d: use --column to choose the value column from: %s", t.rows[0].line, strings.Join(choices, ", "))
	}
	return numeric[0], nil
}

// parseColumn returns the cells of a column up to the first that parse rejects.
func parseColumn[T any](rows []row, column int, parse func(string) (T, bool)) (all []T) {
	for _, r := range rows {
		v, ok := parse(r.cell(column))
		if !ok {
			break
		}
		all = append(all, v)
	}
	return all
}

func (t *table) readTimes(order string) ([]time.Time, error) {
	times := parseColumn(t.rows, t.times, timeParser(order == "mdy"))
	if order == "" {
		other := parseColumn(t.rows, t.times, timeParser(true))
		if len(other) > len(times) {
			times = other
		} else if len(other) == len(t.rows) && !slices.EqualFunc(times, other, time.Time.Equal) {
			return nil, fmt.Errorf("line %d: %q could be day-first or month-first: add --dates dmy or --dates mdy", t.rows[0].line, t.rows[0].cell(t.times))
		}
	}
	if len(times) < len(t.rows) {
		r := t.rows[len(times)]
		return nil, fmt.Errorf("line %d: %.60q is not a time: use the format 2026-03-02 14:05:00", r.line, r.cell(t.times))
	}
	return times, nil
}

func (t *table) readValues(column int) ([]float64, error) {
	if width := len(t.header.cells); t.comma == ',' && width > 1 && column == width-1 {
		if i := slices.IndexFunc(t.rows, func(r row) bool { return isNumber(r.cell(width)) }); i >= 0 {
			return nil, fmt.Errorf("line %d has more columns than the header: put quotes around numbers that contain a comma", t.rows[i].line)
		}
	}
	values, other := parseColumn(t.rows, column, decimalPoint.parse), parseColumn(t.rows, column, decimalComma.parse)
	hasComma := func(r row) bool { return strings.Contains(r.cell(column), ",") }
	if len(other) > len(values) || len(other) == len(values) && t.comma == ';' && slices.ContainsFunc(t.rows, hasComma) {
		values, other = other, values
	}
	if len(values) < len(t.rows) {
		r := t.rows[len(values)]
		return nil, fmt.Errorf("line %d: %.60q is not a number in the format of the previous rows: correct it or leave the cell empty", r.line, r.cell(column))
	}
	for i, r := range t.rows {
		if len(other) == len(values) && other[i] != values[i] && (t.comma != ',' || hasComma(r)) {
			t.notes = append(t.notes, fmt.Sprintf("line %d: interpreted %q as %v", r.line, r.cell(column), values[i]))
			break
		}
	}
	return values, nil
}
