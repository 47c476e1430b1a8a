package csvseries

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// notation is a way to write numbers.
type notation struct {
	form  *regexp.Regexp
	plain *strings.Replacer
}

func newNotation(decimal, group string) notation {
	return notation{regexp.MustCompile(`^[-+]?(\d*|[1-9]\d{0,2}(,\d\d)*([ '’` + group + `]\d{3})+)([` + decimal + `]\d*)?([eE][-+]?\d+)?$`),
		strings.NewReplacer(decimal, ".", group, "", " ", "", "'", "", "’", "")}
}

var decimalPoint, decimalComma = newNotation(".", ","), newNotation(",", ".")

func (n notation) parse(s string) (float64, bool) {
	s = strings.Trim(s, " %$€£")
	x, err := strconv.ParseFloat(n.plain.Replace(s), 64)
	return x, err == nil && n.form.MatchString(s)
}

func isNumber(s string) bool {
	_, point := decimalPoint.parse(s)
	_, comma := decimalComma.parse(s)
	return point || comma
}

func isMissing(s string) bool {
	return slices.Contains([]string{"", "nan", "na", "n/a", "null", "none", "undefined", "inf", "infinity", `\n`}, strings.ToLower(strings.TrimLeft(s, "+-#")))
}

var (
	timeOfDay = regexp.MustCompile(`^\d\d?:\d\d`)
	dateOnly  = regexp.MustCompile(`^\d+[-./]\w+[-./]\d+$`)
	unixTime  = regexp.MustCompile(`^([1-3]\d{9}|[3-9]\d{8})(?:[.,](\d{1,9})|((?:\d{3}){0,3})(?:\.0+)?)$`) // in s, ms, µs or ns

	dayFirst   = layouts("2/1/2006", "2/1/06", "2-1-2006")
	monthFirst = layouts("1/2/2006", "1/2/06", "1-2-2006")
)

// layouts returns every layout for the given dates and for those that can be read in only one way.
func layouts(dates ...string) (all []string) {
	for _, date := range append([]string{"2006-1-2", "2006/1/2", "2006.1.2", "2.1.2006", "2.1.06", "2 Jan 2006", "2 January 2006", "2-Jan-2006", "2-Jan-06",
		"Jan 2, 2006", "January 2, 2006", "Mon, 2 Jan 2006"}, dates...) {
		all = append(all, date)
		for _, clock := range []string{" 15:04:05", "T15:04:05", " 15:04", "T15:04", " 3:04:05 PM", " 3:04 PM", ", 15:04:05", ", 3:04:05 PM", " @ 15:04:05"} {
			for _, zone := range []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC", " GMT", " -0700 MST"} {
				all = append(all, date+clock+zone)
			}
		}
	}
	return append(all, "2/Jan/2006:15:04:05 -0700", "20060102T150405Z0700", "20060102T150405", "20060102150405", "20060102", time.ANSIC, "Mon Jan _2 15:04:05 UTC 2006")
}

// timeParser returns a parser that tries the last successful layout first.
func timeParser(monthIsFirst bool) func(string) (time.Time, bool) {
	all, last := dayFirst, 0
	if monthIsFirst {
		all = monthFirst
	}
	return func(s string) (time.Time, bool) {
		if m := unixTime.FindStringSubmatch(s); m != nil {
			ns, err := strconv.ParseInt(m[1]+(m[2] + m[3] + "000000000")[:9], 10, 64)
			return time.Unix(0, ns).UTC(), err == nil
		}
		if len(s) < len("1/2/06") || len(s) > 64 {
			return time.Time{}, false
		}
		s = strings.ToUpper(s)
		for range all {
			if t, err := time.Parse(all[last], s); err == nil {
				return t, true
			}
			last = (last + 1) % len(all)
		}
		return time.Time{}, false
	}
}

func isTime(s string) bool {
	_, ok := timeParser(false)(s)
	if !ok {
		_, ok = timeParser(true)(s)
	}
	return ok
}
