package keycsv

import (
	"bytes"
	"encoding/csv"
	"io"
	"regexp"
	"strings"
)

// records divides a text into rows and cells, as a csv.Reader does.
type records interface {
	Read() ([]string, error)
	FieldPos(cell int) (line, column int)
}

// delimiter returns the first comma, semicolon or tab of a table's first line, which may be Excel's sep=; or else a bar.
func delimiter(first []byte) rune {
	if i := bytes.IndexAny(first, ",;\t"); i >= 0 {
		return rune(first[i])
	}
	if bytes.ContainsRune(first, '|') {
		return '|'
	}
	return ','
}

// newRecords reads CSV, or else tabs and bars as database clients and jq write them, where a quote is ordinary text.
func newRecords(text []byte) (records, rune) {
	first, _, _ := bytes.Cut(bytes.TrimLeft(text, "\r\n "), []byte("\n"))
	comma := delimiter(first)
	mayBeUnquoted := (comma == '\t' || comma == '|') && !bytes.ContainsRune(first, '"')
	if mayBeUnquoted && !isCSV(text, comma) {
		return &unquoted{rest: text, comma: string(comma)}, comma
	}
	return newCSV(text, comma), comma
}

func newCSV(text []byte, comma rune) *csv.Reader {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma = comma
	r.FieldsPerRecord = -1
	r.ReuseRecord = true
	r.TrimLeadingSpace = comma != '\t'
	return r
}

func isCSV(text []byte, comma rune) bool {
	r := newCSV(text, comma)
	for {
		if _, err := r.Read(); err != nil {
			return err == io.EOF
		}
	}
}

// unquoted reads lines whose cells never contain the delimiter.
type unquoted struct {
	rest  []byte
	comma string
	line  int
	cells []string // of that line
}

func (u *unquoted) Read() ([]string, error) {
	if len(u.rest) == 0 {
		return nil, io.EOF
	}
	line, rest, _ := bytes.Cut(u.rest, []byte("\n"))
	u.rest = rest
	u.line++
	u.cells = strings.Split(string(line), u.comma)
	return append([]string(nil), u.cells...), nil
}

func (u *unquoted) FieldPos(cell int) (line, column int) {
	column = 1
	for _, before := range u.cells[:cell] {
		column += len(before) + 1
	}
	return u.line, column
}

// drawnTable matches the rule above or below the headings of a table for the screen.
var drawnTable = regexp.MustCompile(`^\s*(.*\n)?[-+|: ]*(-:? ?[+|]|[┌├╭]?─+[┬┼])[-+|: ─┬┼┐┤╮]*\r?\n`)

const drawnAdvice = "this is a table formatted for display, not CSV: export it with psql --csv or mysql --batch"

// otherKinds are the files that people have in place of a table, by how they begin.
var otherKinds = []struct {
	start   *regexp.Regexp
	message string
}{
	{regexp.MustCompile(`^PK\x03\x04`), `this is a spreadsheet workbook or a ZIP archive, not CSV: save the sheet as "CSV UTF-8", or unpack it`},
	{regexp.MustCompile(`^.{1,2}\x11.{1,3}\x1a`), `this is an Excel workbook, not CSV: save the sheet as "CSV UTF-8"`},
	{regexp.MustCompile(`^\x1f.\x08`), "the file is compressed with gzip: decompress it first"},
	{regexp.MustCompile(`^SQLite format 3`), "this is a SQLite database, not CSV: export the table with sqlite3 -csv -header"},
	{regexp.MustCompile(`^PGDMP`), "this is a PostgreSQL dump, not CSV: restore it, and export the table with psql --csv"},
	{regexp.MustCompile(`^%PDF-`), "this is a PDF document, not CSV: " + columnsAdvice},
	{regexp.MustCompile(`_format_version"?:|(?m)^consumers:`), "this is a Kong configuration, not CSV: dump it using decK with --format json, " +
		`and immediately convert the output with jq -r '["customer","key","expires"], (.consumers[] | (.username // .custom_id) as $c | ` +
		`.keyauth_credentials[]? | [$c, .key, (if (.ttl // 0) == 0 then null else now + .ttl | floor end)]) | @csv'`},
	{regexp.MustCompile(`^\s*(\{|\[\s*[\[{\]"])`), `this is JSON, not CSV: convert it, for example with ` +
		`jq -r '.data? // .items? // . | (map(keys) | add | unique) as $h | $h, (.[] | [.[$h[]] | if . == null then . else tostring end]) | @csv'`},
	{regexp.MustCompile(`^\s*<[?!\w]`), "this is XML or HTML, not CSV: " + columnsAdvice},
	{regexp.MustCompile(`^\s*-----BEGIN `), "this is a PEM key or certificate, not CSV: " + columnsAdvice},
	{regexp.MustCompile(`(?i)^\s*(--\s|/\*|insert into |create table |copy .* from stdin)`), "this is SQL, not CSV: load it into a " +
		"database, and export the table with psql --csv or mysql --batch"},
	{regexp.MustCompile(`^[^\s:,]+:(\$\w+\$|\{SHA})`), "this is an htpasswd file, not CSV: reference it in a route's auth.basic instead"},
	{regexp.MustCompile(`^(\s*#.*\n)*\s*(---\s|(- )?[\w.-]+:\s)`), "this is YAML, not CSV: " + columnsAdvice},
}

// startOf returns the part of a file that shows its kind.
func startOf(text []byte) []byte { return text[:min(len(text), 16<<10)] }

// otherKind says what a text is that has no usable headings, or returns "".
func otherKind(start []byte) string {
	for _, kind := range otherKinds {
		if kind.start.Match(start) {
			return kind.message
		}
	}
	return ""
}
