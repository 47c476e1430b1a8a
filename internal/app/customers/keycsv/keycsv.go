// Package keycsv reads a table of customers and API keys, as spreadsheets and databases export it.
//
// The first row names the columns, in any letter case and order. Commas, semicolons, tabs or bars divide them.
// An unknown column is ignored with a warning, but it is an error if its heading suggests that it restricts the keys.
// A database's NULL is an empty cell, and a masked or truncated key is an error.
// No error quotes a key, and no key outlives the call: rows hold hashes.
package keycsv

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"weir/internal/config"
	"weir/internal/customer"
	"weir/internal/files/textfile"
)

// Limits of a table.
const (
	MaxRows   = 250_000
	MaxFaults = 100 // that are reported
	maxKey    = 512 // bytes
	shortKey  = 16  // bytes
)

// Options say how to read a table.
type Options struct {
	Zone       *time.Location // for times without an offset
	Now        time.Time      // a key that is disabled from a later time expires then
	Columns    []string       // each is HEADING=ROLE or NUMBER=ROLE, and overrides what the heading suggests
	KeepScheme bool           // "Bearer KEY" is the whole key, because no route reads keys from Authorization
}

// Table is what a text says.
type Table struct {
	Rows     []Row
	Warnings []string

	// These tell a missing column from an empty cell.
	HasNames, HasScopes, HasExpiry bool
}

// Row is a customer, and perhaps one of its keys.
type Row struct {
	Line     int
	Customer string
	Plan     string
	Disabled bool

	HasKey  bool
	Hash    customer.Hash
	Twin    *customer.Hash // for a key that was saved with a scheme, the hash of the form that Hash is not
	Short   bool           // the key is short enough to be guessed
	Name    string
	Scopes  []string
	Expires time.Time

	hasCustomID bool // Customer comes from that column
}

// Read parses UTF-8 text. The error is config.Faults, in which file names the text.
func Read(file string, saved []byte, o Options) (Table, error) {
	text, err := textfile.Decode(saved)
	if notText, ok := errors.AsType[*textfile.Error](err); ok {
		if kind := otherKind(startOf(saved)); kind != "" {
			return Table{}, config.Faults{{File: file, Message: kind}}
		}
		return Table{}, config.Faults{{File: file, Line: notText.Line, Col: notText.Column, Message: notText.Problem}}
	}
	start := startOf(text)
	if drawnTable.Match(start) {
		return Table{}, config.Faults{{File: file, Message: drawnAdvice}}
	}
	if !bytes.Contains(text, []byte("\n")) { // Excel for the Mac ends lines with CR
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	t := &table{Options: o, file: file, remarks: map[string][]int{}, byCustomID: map[string]int{}}
	t.reader, t.comma = newRecords(text)

	if cells, ok := t.next(); !ok || !t.readHeadings(cells) {
		if kind := otherKind(start); kind != "" {
			return Table{}, config.Faults{{File: file, Message: kind}}
		}
		if t.faults == nil {
			return Table{}, config.Faults{{File: file, Message: "the table is empty: " + columnsAdvice}}
		}
		return Table{}, t.faults[:min(len(t.faults), MaxFaults)]
	}
	t.readRows()
	t.checkCustomIDs()
	if t.faults != nil {
		return Table{}, t.faults
	}
	t.warnOfColumns()
	for _, remark := range slices.Sorted(maps.Keys(t.remarks)) {
		t.warn("%s: %s", describeLines(t.remarks[remark]), remark)
	}
	t.result.HasNames = t.find(asName) >= 0
	t.result.HasScopes = t.find(asScopes) >= 0
	t.result.HasExpiry = t.find(asExpires) >= 0
	return t.result, nil
}

func describeLines(lines []int) string {
	if len(lines) == 1 {
		return fmt.Sprintf("line %d", lines[0])
	}
	return fmt.Sprintf("line %d and %d more", lines[0], len(lines)-1)
}

// table is a text that is being read.
type table struct {
	Options
	file    string
	reader  records
	comma   rune
	columns []column
	unknown []int // the columns that no role was found for

	result     Table
	faults     config.Faults
	remarks    map[string][]int // the lines that each warning applies to
	byCustomID map[string]int   // a line for each customer that is named by its custom_id
}

var rowCount = regexp.MustCompile(`^\(\d+ rows?\)$`)

// next returns the trimmed cells of the next row that has any text. A database's NULL is no text.
func (t *table) next() (cells []string, ok bool) {
	for {
		cells, err := t.reader.Read()
		if parse, broken := errors.AsType[*csv.ParseError](err); broken {
			message := "misplaced quote: put the cell in quotes, and double the quotes inside it"
			t.faults = append(t.faults, config.Fault{File: t.file, Line: parse.StartLine, Col: 1, Message: message})
			return nil, false
		}
		if err == io.EOF {
			return nil, false
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
			if t.columns != nil && customer.IsNull(cells[i]) {
				cells[i] = ""
			}
		}
		isHint := t.columns == nil && strings.EqualFold(cells[0], "sep=")
		isFooter := len(cells) == 1 && rowCount.MatchString(cells[0]) // psql prints one
		if !isHint && !isFooter && slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) {
			return cells, true
		}
	}
}

// fault records a fault of a cell of the current row.
func (t *table) fault(cell int, format string, args ...any) {
	line, col := t.reader.FieldPos(cell)
	t.faults = append(t.faults, config.Fault{File: t.file, Line: line, Col: col, Message: fmt.Sprintf(format, args...)})
}

func (t *table) warn(format string, args ...any) {
	t.result.Warnings = append(t.result.Warnings, fmt.Sprintf(format, args...))
}

// remark records a warning that many rows may share.
func (t *table) remark(row *Row, text string) { t.remarks[text] = append(t.remarks[text], row.Line) }

func (t *table) readRows() {
	for len(t.faults) < MaxFaults {
		cells, ok := t.next()
		switch {
		case !ok:
			return
		case slices.EqualFunc(cells, t.columns, isHeading): // exports were joined, each with its headings
		case len(t.result.Rows) == MaxRows:
			t.fault(0, "the table has more than %d rows: split it", MaxRows)
			return
		default:
			t.result.Rows = append(t.result.Rows, t.readRow(t.joinQuotedList(cells)))
		}
	}
}

func isHeading(cell string, c column) bool {
	return strings.EqualFold(strings.TrimPrefix(cell, "\ufeff"), c.heading)
}

// joinQuotedList joins the cells of a list in single quotes, which AWS allows for usage plans. Only an ignored column may have one.
func (t *table) joinQuotedList(cells []string) []string {
	extra := len(cells) - len(t.columns)
	for i, c := range t.columns {
		if extra > 0 && c.role == ignored && strings.HasPrefix(cells[i], "'") && strings.HasSuffix(cells[i+extra], "'") {
			return slices.Delete(cells, i, i+extra)
		}
	}
	return cells
}

func (t *table) readRow(cells []string) (row Row) {
	row.Line, _ = t.reader.FieldPos(0)
	before := len(t.faults)
	for i, cell := range cells {
		var r role
		if i < len(t.columns) {
			r = t.columns[i].role
		}
		mayBeShifted := i == len(t.columns) && t.find(ignored) >= 0 // an ignored column would hide that
		switch {
		case r == ignored, cell == "" && !mayBeShifted, r == asRowNumber && strings.Trim(cell, "0123456789") == "":
		case r == "", r == asRowNumber:
			t.fault(i, "column %d has no heading: add one, or quote any cell that contains %q", i+1, t.comma)
		default:
			if err := t.readCell(&row, r, cell); err != nil {
				t.fault(i, "%s: %v", r, err)
			}
		}
	}
	if len(t.faults) == before {
		t.completeRow(&row, cells)
	}
	return row
}

// completeRow deals with the cells that a row leaves empty.
func (t *table) completeRow(row *Row, cells []string) {
	isEmpty := func(i int) bool { return i >= len(cells) || cells[i] == "" }
	if i := t.find(asCustomID); row.Customer == "" && i >= 0 && !isEmpty(i) {
		if err := t.readCell(row, asCustomer, cells[i]); err != nil {
			t.fault(i, "%s: %v", asCustomID, err)
		}
		row.hasCustomID = true
		t.byCustomID[row.Customer] = row.Line
		t.remark(row, "the `customer` cell is empty, so custom_id is used as the customer's name")
	}
	describesKey := row.Name != "" || row.Scopes != nil || !row.Expires.IsZero()
	switch {
	case row.Customer == "":
		t.fault(0, "the row has no customer")
	case describesKey && !row.HasKey:
		t.fault(0, "the row describes a key but has no key or sha256 value")
	case row.Disabled && !row.HasKey:
		t.remark(row, "the row is disabled and has no key, so it is skipped; to suspend a customer, use weir customers set")
	case row.HasKey && !row.Disabled:
		for i, c := range t.columns {
			if (c.role == asEnabled || c.role == asStatus) && isEmpty(i) && !t.isOnByDefault(c) {
				t.fault(min(i, len(cells)-1), "%s: the cell is empty, so the key's status is unknown: use active or disabled", c.role)
			}
		}
	}
}

// isOnByDefault reports whether a column is the Enabled of Amazon API Gateway, which defines an empty cell as true.
func (t *table) isOnByDefault(c column) bool { return squeeze(c.heading) == "enabled" && t.isFromAWS() }

// checkCustomIDs keeps two consumers from becoming one customer.
func (t *table) checkCustomIDs() {
	for _, row := range t.result.Rows {
		if line, taken := t.byCustomID[row.Customer]; taken && !row.hasCustomID && len(t.faults) < MaxFaults {
			message := fmt.Sprintf("the row has no customer, and its custom_id matches the customer on line %d: add a customer name", row.Line)
			t.faults = append(t.faults, config.Fault{File: t.file, Line: line, Col: 1, Message: message})
		}
	}
}

func (t *table) readCell(row *Row, r role, cell string) (err error) {
	switch r {
	case asCustomer:
		row.Customer = strings.Clone(cell) // the cells of a row share their memory with its key
		return cmp.Or(checkNotRounded(cell), customer.CheckName(cell))
	case asPlan:
		row.Plan = strings.Clone(cell)
	case asName:
		row.Name = strings.Clone(cell)
		return CheckName(cell)
	case asScopes:
		row.Scopes, err = parseScopes(cell)
	case asExpires:
		end, err := t.readExpiry(row, cell)
		row.endBy(end)
		return err
	case asEnabled, asDisabled, asStatus:
		end, err := t.readSwitch(r, cell)
		if end.After(t.Now) {
			row.endBy(end)
		} else if !end.IsZero() {
			row.Disabled = true
		}
		return err
	case asKey:
		return t.readKey(row, cell)
	case asHash:
		hash, err := customer.ParseHash(bytesPrefix.ReplaceAllString(cell, ""))
		return cmp.Or(err, row.setHash(hash))
	}
	return err
}

// bytesPrefix is how PostgreSQL and MySQL mark bytes in hexadecimal.
var bytesPrefix = regexp.MustCompile(`^(\\{1,2}|0)x`)

// endBy lets the key expire at end, unless that is zero or the key expires earlier.
func (row *Row) endBy(end time.Time) {
	if row.Expires.IsZero() || !end.IsZero() && end.Before(row.Expires) {
		row.Expires = end
	}
}

var scheme = regexp.MustCompile(`(?i)^(bearer|token|api[-_]?key|api[-_]?token|key) `)

func (t *table) readKey(row *Row, cell string) error {
	bare := strings.TrimLeft(cell[len(scheme.FindString(cell)):], " ")
	if err := checkKey(bare); err != nil {
		return err
	}
	if _, isUnquoted := t.reader.(*unquoted); isUnquoted && strings.HasPrefix(cell, `"`) {
		return errors.New("the key is in quotes, but a quote elsewhere in the table is misplaced: export the table again")
	}
	key, twin := bare, cell
	switch {
	case bare != cell && t.KeepScheme:
		key, twin = cell, bare
		t.remark(row, "the scheme prefix is stored as part of the key because no route reads keys from the Authorization header")
	case bare != cell && strings.EqualFold(strings.Fields(cell)[0], "bearer"):
		t.remark(row, "the Bearer scheme is not stored as part of the key; clients should keep sending it in the Authorization header")
	case bare != cell:
		t.remark(row, "the scheme is not stored as part of the key; clients can keep sending it to routes with `key: {header: Authorization}`")
	case strings.Contains(cell, " "):
		t.remark(row, "the key contains a space, so it can't be sent as the entire Authorization header, where the first word is read as a scheme")
	case t.comma == '\t' && strings.Contains(cell, `\\`):
		t.remark(row, "the key's double backslash is imported as is, but the export may have escaped a single backslash: "+
			"export as CSV to avoid escaping")
	}
	row.Short = len(bare) < shortKey
	if key != twin {
		row.Twin = new(customer.HashOf(twin))
		row.HasKey = row.HasKey && row.Hash != *row.Twin // sha256 may be the hash of either form
	}
	return row.setHash(customer.HashOf(key))
}

// CheckName returns an error unless a key can have this label. It may be empty.
func CheckName(name string) error {
	if len(name) > customer.MaxName || strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("a key name must be a single line of at most %d bytes", customer.MaxName)
	}
	return nil
}

func (row *Row) setHash(hash customer.Hash) error {
	switch {
	case row.Twin != nil && *row.Twin == hash:
		return nil
	case row.HasKey && row.Hash != hash:
		return errors.New("the sha256 value does not match the key: provide only one of them")
	case hash == customer.HashOf(""):
		return errors.New("this is the hash of an empty string")
	case hash.IsPlaceholder():
		return errors.New("this is the hash of a placeholder such as NULL or ****: hash the real key, or leave the cell empty")
	}
	row.HasKey = true
	row.Hash = hash
	return nil
}

var rounded = regexp.MustCompile(`^\d([.,]\d+)?E\+\d+$`)

func checkNotRounded(cell string) error {
	if rounded.MatchString(cell) {
		return errors.New("a spreadsheet converted this value to a rounded number: format the column as text, and enter the values again")
	}
	return nil
}

var generatedLength = len(customer.NewSecret())

func checkKey(key string) error {
	switch {
	case len(key) > maxKey:
		return fmt.Errorf("the key is %d bytes long; the limit is %d", len(key), maxKey)
	case strings.ContainsFunc(key, func(r rune) bool { return !unicode.IsPrint(r) }):
		return errors.New("the key contains a line break or an invisible character, which a client would not send")
	case customer.Generated(key):
	case strings.EqualFold(key, "bearer"):
		return errors.New("the value is a scheme without a key (such as Bearer alone): export the whole key, or leave the cell empty")
	case customer.IsPlaceholder(key):
		return errors.New("this looks like a placeholder, or a masked or truncated key: export the whole key, or leave the cell empty. " +
			"If it is the whole key, put its hash in the sha256 column")
	case strings.HasPrefix(key, customer.Prefix) && len(key) == generatedLength:
		return errors.New("this looks like a weir API key, but its checksum is wrong: copy it again")
	}
	return checkNotRounded(key)
}
