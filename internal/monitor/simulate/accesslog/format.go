package accesslog

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"
)

// Format is the layout of one file.
type Format struct {
	Name string

	// Open is true for JSON, where any line may bring a new field. Has knows the first mebibyte when Options.Begin is called,
	// and the whole file when Read has returned.
	Open bool

	options   *Options
	split     func(line []byte) bool // fills cells
	pattern   *pattern               // nil for JSON and tables
	header    string                 // of a table
	separator byte                   // of a table
	prefix    int                    // words before each line, such as a syslog header
	mark      byte                   // starts an escape
	ends      bool                   // times are those of the requests' ends
	unit      time.Duration          // of durations whose name has none; 0 is a second
	clock     clock
	numbers   numbers
	joined    map[Field]string // fields that a pasted format has only in a run of variables
	wholeMS   bool             // a duration without a point is in milliseconds

	columns []column
	bound   int // how many columns bind has seen
	wanted  [][]column
	details [][]column
	amounts []int // of wanted: costs and sizes

	time, date, duration, status, client, rate, sequence, message []column

	cells     [][]byte // of the current line
	hasMark   bool     // the current line may have escapes
	scratch   []byte   // its unescaped values
	fractions bool     // a time had a fraction of a second

	flaws      []flawedValue // of the current line
	noDuration bool          // the current line lacks the duration that the format has
}

// column is one way to read a cell. A cell may have several, such as a request line's method and path.
type column struct {
	meaning
	name string // empty if the column is derived from another
	cell int
}

func newFormat(name string, mark byte, o *Options) *Format {
	return &Format{Name: name, mark: mark, options: o, clock: clock{location: o.Location}}
}

// addCell adds a cell with the columns that its name implies, and returns its index.
func (f *Format) addCell(name string) int {
	cell := len(f.cells)
	f.cells = append(f.cells, nil)
	if fold(name) != "" {
		f.addColumns(name, cell, nil)
	}
	return cell
}

// addColumns adds the columns for a cell, or for the piece of it that within returns.
func (f *Format) addColumns(name string, cell int, within func([]byte) []byte) {
	own := meaningOf(name)
	var all []meaning
	for field, from := range f.options.Map {
		if fold(from) != fold(name) {
			continue
		}
		m := meaningOf(field)
		if m.field == own.field {
			m.unit, m.start, m.cut = cmp.Or(m.unit, own.unit), m.start || own.start, own.cut
		}
		m.rank = 0
		all = append(all, m.parts()...)
		if m.field == Time || m.field == Duration {
			own = m
		} else if m.field != IP {
			all = append(all, meaning{field: Dimension(field), cut: m.cut})
		}
	}
	if own.field == Dimension(name) && strings.HasPrefix(string(Header(name)), "header:x-") {
		all = append(all, meaning{field: Header(name), rank: own.rank})
	}
	parts := own.parts()
	if own.field == User && f.pattern == nil && fold(name) == "user" { // a policy may take its user from a token
		all = append(all, meaning{field: Dimension(name), rank: len(meanings) + 2})
	}
	if f.pattern != nil && name == "uri" { // $uri never has the query
		parts = parts[:1]
	}
	for _, m := range append(all, parts...) {
		if cut := m.cut; within != nil && cut != nil {
			m.cut = func(b []byte) []byte { return cut(within(b)) }
		} else if within != nil {
			m.cut = within
		}
		f.columns = append(f.columns, column{meaning: m, cell: cell})
	}
	f.columns = append(f.columns, column{meaning{cut: within}, name, cell})
}

// find returns the columns of a field, best first.
func (f *Format) find(field Field) (found []column) {
	folded := fold(string(field))
	for _, c := range f.columns {
		if c.field == field || strings.HasPrefix(string(c.field), "dimension:") && fold(string(c.field)) == folded {
			found = append(found, c)
		}
	}
	if found == nil {
		return f.named(string(field))
	}
	slices.SortStableFunc(found, func(a, b column) int { return a.rank - b.rank })
	return found
}

// named returns the column with that name, or nil.
func (f *Format) named(name string) []column {
	name = fold(name)
	for _, c := range f.columns {
		if c.name != "" && fold(c.name) == name {
			return []column{c}
		}
	}
	return nil
}

// Has reports whether the format logs a field.
func (f *Format) Has(field Field) bool {
	switch f.Name {
	case "caddy", "kong-json": // they log every header, but hide credentials
		if strings.HasPrefix(string(field), "header:") {
			return !slices.Contains([]Field{"header:authorization", "header:proxy-authorization", "header:cookie"}, field)
		}
	case "weir": // it leaves out empty values
		if slices.Contains([]Field{Host, Route, UserAgent, Referer}, field) {
			return true
		}
	}
	return f.find(field) != nil
}

// bind looks up the columns that parse reads.
func (f *Format) bind() {
	f.time, f.date, f.duration, f.status = f.find(Time), f.find(date), f.find(Duration), f.find(Status)
	f.client, f.rate, f.sequence, f.message = f.find(IP), f.find(sampleRate), f.find(sequence), f.find(message)
	f.time = append(f.time, f.date...)
	f.ends = f.ends || f.named("request_time") != nil // nginx
	f.wanted, f.details, f.bound = nil, nil, len(f.columns)
	f.amounts = nil
	for i, field := range f.options.Want {
		f.wanted = append(f.wanted, f.find(field))
		if field == Cost || field == BytesIn || field == BytesOut {
			f.amounts = append(f.amounts, i)
		}
	}
	for _, field := range f.options.Details {
		f.details = append(f.details, f.find(field))
	}
}

// skipTail lets a pattern stop after the last cell that parse reads.
func (f *Format) skipTail() {
	f.bind()
	f.pattern.eager = f.pattern.needed
	for _, c := range slices.Concat(slices.Concat(f.wanted...), f.time, f.duration, f.status, f.client, f.rate, f.sequence) {
		f.pattern.eager = max(f.pattern.eager, c.cell+1)
	}
}

func absent(b []byte) bool { return len(b) == 0 || len(b) == 1 && b[0] == '-' }

// raw returns the first cell that has a value, and its column.
func (f *Format) raw(columns []column) ([]byte, *column) {
	for i := range columns {
		if b := f.cells[columns[i].cell]; !absent(b) {
			return b, &columns[i]
		}
	}
	return nil, nil
}

// value returns the first value that the columns have in the current line.
func (f *Format) value(columns []column) []byte {
	for i := range columns {
		c := &columns[i]
		b := f.cells[c.cell]
		if f.hasMark && f.mark != '#' {
			b = f.unescaped(b, c)
		}
		if c.cut != nil {
			b = c.cut(b)
		}
		if f.hasMark && f.mark == '#' { // HAProxy escapes the separators of captures
			b = f.unescaped(b, c)
		}
		if !absent(b) {
			return b
		}
	}
	return nil
}

func (f *Format) unescaped(b []byte, c *column) []byte {
	if bytes.IndexByte(b, f.mark) < 0 || f.mark == '%' && (c.field == Path || c.field == Query) {
		return b
	}
	if f.mark == '+' && c.field != UserAgent { // IIS writes a plus for a space, which only there is rarely a plus
		return b
	}
	at := len(f.scratch)
	f.scratch = unescape(f.scratch, b, f.mark)
	if f.mark == '%' && c.field == UserAgent { // CloudFront may encode it twice
		f.scratch = unescape(f.scratch[:at], f.scratch[at:], f.mark)
	}
	return f.scratch[at:]
}

// outcome is what a line turned out to be.
type outcome uint8

const (
	unread outcome = iota
	request
	other
)

// parse reads a line into r.
func (f *Format) parse(line []byte, r *Record) outcome {
	f.flaws = f.flaws[:0]
	for range f.prefix {
		line = bytes.TrimLeft(after(line, ' '), " ")
	}
	if f.prefix > 0 {
		line = bytes.TrimPrefix(line, []byte("\x1b[0m")) // ends the colour of a container's name
	}
	if !f.split(line) {
		return unread
	}
	if f.bound != len(f.columns) {
		f.bind()
	}
	f.scratch, f.hasMark = f.scratch[:0], bytes.IndexByte(line, f.mark) >= 0
	status, _ := f.raw(f.status)
	if f.Open && status == nil && f.value(f.message) != nil && f.value(f.client) == nil {
		return other
	}
	if !f.parseTimes(r) {
		return unread
	}
	r.Status = digits(status[:min(3, len(status))])
	if r.Status < 0 && !isUnknown(status) {
		f.flaw(Status, status, notAStatus)
	}
	r.Status = max(0, r.Status)
	r.Values = r.Values[:0]
	for _, columns := range f.wanted {
		r.Values = append(r.Values, f.value(columns))
	}
	for _, i := range f.amounts {
		r.Values[i] = f.amount(f.options.Want[i], r.Values[i])
	}
	return request
}

// isUnknown reports whether a number is the -1 that HAProxy and ALB log for a request that ended early.
func isUnknown(b []byte) bool { return string(b) == "-1" }

// amount returns a cost or size as digits, or nothing.
func (f *Format) amount(field Field, text []byte) []byte {
	if text == nil || isUnknown(text) {
		return nil
	}
	at := len(f.scratch)
	var why flaw
	f.scratch, why = f.numbers.appendAmount(f.scratch, text)
	if why != "" {
		f.flaw(field, text, why)
	}
	return f.scratch[at:]
}

func (f *Format) parseTimes(r *Record) (ok bool) {
	text, c := f.raw(f.time)
	if c == nil {
		return false
	}
	if f.hasMark {
		text = f.unescaped(text, c)
	}
	if day, _ := f.raw(f.date); day != nil && (byteAt(text, 1) == ':' || byteAt(text, 2) == ':') {
		hour := before(text, ':')
		at := len(f.scratch)
		f.scratch = appendTwoDigits(append(append(f.scratch, day...), ' '), hour)
		f.scratch = append(f.scratch, text[len(hour):]...)
		text = f.scratch[at:]
	}
	if r.Time, ok = f.clock.parse(text); !ok {
		f.flaw(Time, text, "") // the cause is looked for only if it is shown
		return false
	}
	exact := r.Time%1e9 != 0
	f.fractions, r.Duration = f.fractions || exact, 0
	took, d := f.raw(f.duration)
	f.noDuration = f.duration != nil && (d == nil || isUnknown(took))
	if d == nil || f.noDuration {
		return true
	}
	unit := cmp.Or(d.unit, f.unit, time.Second)
	if f.wholeMS && d.unit == 0 && bytes.IndexByte(took, '.') < 0 {
		unit = time.Millisecond
	}
	var why flaw
	r.Duration, why = f.numbers.duration(took, unit)
	if why != "" {
		f.flaw(Duration, took, why)
	}
	if f.ends && !c.start {
		back := r.Duration
		if !f.fractions && !hasFraction(text) {
			back = back.Round(time.Second) // a millisecond must not move the request into the second before
		}
		r.Time = max(0, r.Time-int64(back))
	}
	return true
}

// hasFraction reports whether a time has a point other than those of a date such as 14.03.2026.
func hasFraction(text []byte) bool {
	return bytes.IndexByte(text[bytes.IndexByte(text, ':')+1:], '.') >= 0
}
