package cache

import (
	"strings"
	"time"

	"weir/internal/net/http1"
)

// Fields gives access to a message's header fields.
type Fields interface {
	// FieldValue returns the value at index i for a lower-case name, or false. It may alias the message; the cache copies what it
	// keeps.
	FieldValue(name string, i int) (string, bool)
}

// Request is a request head as the upstream sees it. It must include the fields that the gateway sets, or Vary serves the wrong
// clients.
type Request interface {
	Fields
	Method() string
}

// Credentialed is a Request from which the gateway may have removed credentials. The upstream learns of the client in another
// way then, so a response that varies by such a field is selected by the removed credential too.
type Credentialed interface {
	// RemovedCredential returns a digest of the credential that a field of this lower-case name stands for, or zeros.
	RemovedCredential(name string) [32]byte
}

// Response is an upstream response head.
type Response interface {
	Fields
	Status() int
	Len() int                           // of fields
	FieldAt(i int) (name, value string) // in their order, the name in any case
}

func first(f Fields, name string) string {
	v, _ := f.FieldValue(name, 0)
	return v
}

func has(f Fields, name string) bool {
	_, ok := f.FieldValue(name, 0)
	return ok
}

// A list walks the elements of all fields of a name, which together are one comma-separated list (RFC 9110, section 5.6.1).
// A comma in a quoted string does not separate. Empty elements are left out.
type list struct {
	of   Fields
	name string
	i    int
	rest string
}

func listOf(f Fields, name string) list { return list{of: f, name: name} }

// next returns the next element without the space around it.
func (l *list) next() (string, bool) {
	for {
		for l.rest != "" {
			var e string
			if e, l.rest = cutElement(l.rest); e != "" {
				return e, true
			}
		}
		v, ok := l.of.FieldValue(l.name, l.i)
		if !ok {
			return "", false
		}
		l.i++
		l.rest = v
	}
}

// cutElement cuts s behind its first element. A quoted string that does not end takes all the rest.
func cutElement(s string) (element, rest string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case !quoted && c == ',':
			return trim(s[:i]), s[i+1:]
		}
	}
	return trim(s), ""
}

// trim removes optional whitespace.
func trim(s string) string { return strings.Trim(s, " \t") }

// is reports whether name is that lower-case name, in any case.
func is(name, lower string) bool { return http1.EqualFold(name, lower) }

// lines are header fields in the form in which they are sent: "Name: value" CRLF, again and again. They are Fields; names are
// compared in any case.
type lines []byte

func (l lines) FieldValue(name string, i int) (string, bool) {
	for n, v := range l.all {
		if is(n, name) {
			if i == 0 {
				return v, true
			}
			i--
		}
	}
	return "", false
}

// all yields names and values, which are copies.
func (l lines) all(yield func(name, value string) bool) {
	for rest := string(l); rest != ""; {
		var line string
		line, rest, _ = strings.Cut(rest, "\r\n")
		n, v, _ := strings.Cut(line, ": ")
		if !yield(n, v) {
			return
		}
	}
}

// add appends a field.
func (l lines) add(name, value string) lines {
	l = append(l, name...)
	l = append(l, ": "...)
	l = append(l, value...)
	return append(l, "\r\n"...)
}

const imfLayout = "Mon, 02 Jan 2006 15:04:05 GMT"

// parseDate reads an HTTP-date in any of its three forms (RFC 9110, section 5.6.7), in seconds since 1970. The usual form is
// read without allocation. Of two-digit years those more than 50 years after year are in the past.
func parseDate(s string, year int) (int64, bool) {
	if len(s) == len(imfLayout) {
		return parseIMF(s)
	}
	if t, err := time.Parse("Mon Jan _2 15:04:05 2006", s); err == nil {
		return t.Unix(), true
	}
	// The obsolete form of RFC 850.
	day, rest, ok := strings.Cut(s, ", ")
	if !ok || len(rest) != len("02-Jan-06 15:04:05 GMT") || rest[2] != '-' || rest[6] != '-' {
		return 0, false
	}
	switch day {
	case "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday":
	default:
		return 0, false
	}
	yy, ok := digits(rest[7:9])
	if !ok {
		return 0, false
	}
	y := year - year%100 + yy
	for y > year+50 {
		y -= 100
	}
	for y <= year-50 {
		y += 100
	}
	return parseParts(rest[:2], rest[3:6], y, rest[9:])
}

func parseIMF(s string) (int64, bool) {
	if s[3] != ',' || s[4] != ' ' || s[7] != ' ' || s[11] != ' ' || third("MonTueWedThuFriSatSun", s[:3]) < 0 {
		return 0, false
	}
	y, ok := digits(s[12:16])
	if !ok {
		return 0, false
	}
	return parseParts(s[5:7], s[8:11], y, s[16:])
}

// parseParts reads day, month and " 15:04:05 GMT".
func parseParts(day, month string, year int, clock string) (int64, bool) {
	if clock[0] != ' ' || clock[3] != ':' || clock[6] != ':' || clock[9:] != " GMT" {
		return 0, false
	}
	m := third("JanFebMarAprMayJunJulAugSepOctNovDec", month)
	d, ok1 := digits(day)
	h, ok2 := digits(clock[1:3])
	min, ok3 := digits(clock[4:6])
	sec, ok4 := digits(clock[7:9])
	if m < 0 || !ok1 || !ok2 || !ok3 || !ok4 || d < 1 || h > 23 || min > 59 || sec > 60 {
		return 0, false
	}
	t := time.Date(year, time.Month(m+1), d, h, min, sec, 0, time.UTC)
	if t.Month() != time.Month(m+1) && sec < 60 { // the 31st of February
		return 0, false
	}
	return t.Unix(), true
}

// third returns which of the names of three letters in all it is, or -1.
func third(all, name string) int {
	i := strings.Index(all, name)
	if i%3 != 0 {
		return -1
	}
	return i / 3
}

func digits(s string) (n int, ok bool) {
	v, ok := number(s)
	return int(v), ok
}
