// Package report answers questions about the usage of a whole fleet.
//
// A [Reader] surveys the gateways, then reads each set of books once: a gateway's own, or a database that several share.
// An answer names every gateway whose usage it may lack.
package report

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/books"
)

// Invalid is a mistake in a question.
type Invalid string

func (e Invalid) Error() string { return string(e) }

// Schema is what the configuration says about the books.
type Schema struct {
	Zone   *time.Location
	By     []string                             // the dimensions of a payer
	Stored func(dimension, value string) string // a value as the books keep it, which may be a hash
	Off    bool                                 // the gateway does not count

	// Account lists the dimensions that say who gets an invoice, if the others only split reports.
	Account []string

	// Items lists the dimensions that describe a request rather than its sender, such as a model.
	Items []string
}

// account returns the part of a probe that invoices depend on.
func (s Schema) account(probe usage.Payer) usage.Payer {
	if s.Account == nil {
		return probe
	}
	return probe.Only(s.Account)
}

// Probe returns a payer that is equal for schemas that store payers alike.
func (s Schema) Probe() usage.Payer {
	values := map[string]string{}
	for _, name := range s.By {
		values[name] = s.Stored(name, "probe")
	}
	return usage.NewPayer(values)
}

// parameters are the names in a question that are not filters.
var parameters = []string{"month", "from", "to", "by"}

// Parse reads the parameters month, from, to and by. Every other parameter is a filter.
// The default is the month of now, by payer.
func (s Schema) Parse(params url.Values, now time.Time) (q usage.Query, err error) {
	if q.From, q.To, err = s.period(params, now); err != nil {
		return q, err
	}
	q.Where = map[string]string{}
	for _, name := range strings.FieldsFunc(strings.ToLower(strings.Join(params["by"], ",")), func(r rune) bool { return r == ',' || r == ' ' }) {
		if !slices.Contains(q.By, name) {
			q.By = append(q.By, name)
		}
	}
	switch {
	case q.By == nil:
		q.By = s.By
	case slices.Equal(q.By, []string{"total"}):
		q.By = nil
	case slices.Contains(q.By, usage.ByHour) && slices.Contains(q.By, usage.ByDay):
		return q, Invalid("group by hour or by day, not both")
	}
	for name, values := range params {
		if len(values) > 1 && name != "by" {
			return q, Invalid(fmt.Sprintf("%.64q appears %d times: specify it only once", name, len(values)))
		}
		if slices.Contains(parameters, name) {
			continue
		}
		switch name = strings.TrimPrefix(name, "where."); {
		case isTime(name):
			return q, Invalid(name + " is not a filter: use `from` and `to`")
		case !isDimension(name), values[0] == "", storedForm.MatchString(values[0]):
			q.Where[name] = values[0]
		default:
			q.Where[name] = s.Stored(name, values[0])
		}
	}
	return q, nil
}

// storedForm matches hashed, escaped and shortened values, so that a filter can name them as a report shows them.
var storedForm = regexp.MustCompile(`^(weir:.*|(#|.{26,}~)[0-9a-f]{24})$`)

func isTime(name string) bool { return name == usage.ByHour || name == usage.ByDay }

func isDimension(name string) bool {
	return !isTime(name) && name != usage.ByRoute && name != usage.ByPolicy
}

// strangers returns the dimensions that q names and that payers don't have now.
func (s Schema) strangers(q usage.Query) []string {
	return slices.DeleteFunc(slices.Concat(q.By, slices.Sorted(maps.Keys(q.Where))), func(name string) bool {
		return !isDimension(name) || slices.Contains(s.By, name)
	})
}

const monthLayout = "2006-01"

// month returns the start of the month that is n months after that of t.
func (s Schema) month(t time.Time, n time.Month) time.Time {
	t = t.In(s.Zone)
	start, _ := config.ParseTime(time.Date(t.Year(), t.Month()+n, 1, 0, 0, 0, 0, time.UTC).Format(monthLayout), s.Zone)
	return start
}

// period returns the times that params ask for, widened to whole hours.
func (s Schema) period(params url.Values, now time.Time) (from, to time.Time, err error) {
	read := func(name string, otherwise time.Time) time.Time {
		text := params.Get(name)
		if text == "" {
			return otherwise
		}
		if strings.Contains(text, "T") {
			text = strings.Replace(text, " ", "+", 1) // an offset's plus that was not escaped
		}
		t, bad := config.ParseTime(text, s.Zone)
		if bad != nil {
			err = cmp.Or[error](err, Invalid(name+": "+bad.Error()))
		}
		return t
	}
	switch month := params.Get("month"); {
	case month == "":
	case params.Get("from")+params.Get("to") != "":
		return from, to, Invalid("specify either `month`, or `from` and `to`")
	case month == "last":
		now = s.month(now, -1)
	default:
		if now = read("month", now); err != nil || len(month) != len(monthLayout) {
			return from, to, Invalid(fmt.Sprintf("%.64q is not a month: use a value such as 2026-12, or `last`", month))
		}
	}
	to = read("to", s.month(now, 1))
	from = read("from", s.month(to.Add(-1), 0))
	if err == nil && !from.Before(to) {
		err = Invalid("the start time (from) must be before the end time (to), which is exclusive")
	}
	return time.Unix(books.HourOf(from, s.Zone).Start, 0).In(s.Zone), time.Unix(books.HourOf(to.Add(-1), s.Zone).End, 0).In(s.Zone), err
}
