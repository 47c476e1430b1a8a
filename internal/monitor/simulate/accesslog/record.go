// Package accesslog reads the access logs of web servers, proxies and weir itself. docs/log-formats.md lists the formats.
//
// [Read] detects each file's compression, encoding and format, and extracts only the wanted fields. It does not allocate for a
// line. Records come in the order of the lines, so a caller that needs the order of time must sort them.
package accesslog

import (
	"io"
	"strings"
	"time"
)

// Field names something that a log may say about a request. Beside the constants and the results of [Header], [Cookie], [Param]
// and [Dimension], any name stands for the column, JSON member or nginx variable of that name.
type Field string

// The fields that many formats have.
const (
	IP        Field = "ip" // without port or brackets; Apache may log a host name
	User      Field = "user"
	Method    Field = "method"
	Host      Field = "host"  // without port
	Path      Field = "path"  // as sent, without the query; empty if the request was not HTTP
	Query     Field = "query" // without the question mark
	Route     Field = "route" // weir's route
	Cost      Field = "cost"
	BytesIn   Field = "bytes_in"
	BytesOut  Field = "bytes_out"
	UserAgent Field = "header:user-agent"
	Referer   Field = "header:referer"
	Forwarded Field = "header:x-forwarded-for"

	// These three are members of Record, and need not be wanted.
	Time     Field = "time"
	Status   Field = "status"
	Duration Field = "duration"
)

// Header returns the field of a request header.
func Header(name string) Field {
	if strings.EqualFold(name, "host") {
		return Host
	}
	return Field("header:" + strings.ReplaceAll(strings.ToLower(name), "_", "-"))
}

// Cookie returns the field of a cookie that is logged by itself. Header("cookie") holds all cookies.
func Cookie(name string) Field { return Field("cookie:" + name) }

// Param returns the field of a query parameter that is logged by itself. Query holds all parameters.
func Param(name string) Field { return Field("query:" + name) }

// Dimension returns the field that holds a dimension's finished value: a member of "dimensions" in weir's log, or a column of
// that name. A column that stands for one of the constants, such as ip or path, is not a dimension.
func Dimension(name string) Field { return Field("dimension:" + name) }

// Record is one request. It and its bytes are valid only during the call that receives it.
type Record struct {
	Time     int64         // when the request began, in Unix nanoseconds
	Duration time.Duration // 0 if unknown
	Status   int           // 0 if unknown
	Values   [][]byte      // one for each of Options.Want, unescaped; empty if absent or "-". Costs and sizes are digits

	format *Format
}

// Detail returns the value of Options.Details[i].
func (r *Record) Detail(i int) []byte {
	f := r.format
	if f.pattern != nil {
		f.pattern.finish()
	}
	return f.value(f.details[i])
}

// Options says how and what to read. The zero value detects the format and extracts no fields.
type Options struct {
	Format   string            // --format: a format's name, a pasted log_format or a pasted LogFormat
	Map      map[string]string // --map: the column of each field
	Location *time.Location    // --timezone: for times without a zone; nil is UTC
	Stdin    io.Reader         // the file "-"
	Want     []Field           // a field that a file lacks stays empty
	Details  []Field           // for fields that few records are asked for; they cost nothing until then

	// Begin, if set, is called before each file's first record. Its error ends the reading.
	Begin func(file string, format *Format) error
}

// Summary says what was read.
type Summary struct {
	Files        []File
	Requests     int
	Continued    int       // lines that are the ends of the lines before them
	Other        int       // lines that are known not to be requests, such as the server's own messages
	Unread       int       // lines that were not understood
	Examples     []Example // the first few of those
	WholeSeconds bool      // the logged times have no fractions
	Warnings     []Warning
	Unknown      map[Field]*Unknown // of durations, statuses, and the costs and sizes that are wanted
}

// Share returns the share of the requests that were understood, from 0 to 1.
func (s *Summary) Share() float64 { return float64(s.Requests) / float64(max(1, s.Requests+s.Unread)) }

// File is a file that was read.
type File struct {
	Name     string `json:"name"`
	Format   string `json:"format"`
	Requests int    `json:"requests"`
}

// Example is a line that was not understood.
type Example struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Text string `json:"text"` // shortened, and safe to print
}

// Warning is a reason to doubt results from these logs.
type Warning struct {
	Kind string `json:"kind"` // sampled, repeated, made_up_times, whole_seconds, one_address, no_address, no_zone, truncated, unread, bad_value or guessed
	Text string `json:"text"`
}
