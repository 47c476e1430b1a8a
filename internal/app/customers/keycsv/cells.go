package keycsv

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"weir/internal/config"
	"weir/internal/customer"
)

// No error in this file quotes a cell, because a key may have slipped into it.

var (
	// array matches the lists of PostgreSQL and JSON, and Python's lists, sets and tuples.
	array = regexp.MustCompile(`^(?:\{(.*)}|\[(.*)]|(?:set)?\((.*)\))$`)
	// element matches an array's element, with or without quotes.
	element = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)'|([^"'{}\[\]]+))$`)
)

func isScopeSeparator(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' }

// parseScopes reads words with spaces, commas or semicolons between them, or an array.
func parseScopes(cell string) (scopes []string, err error) {
	inner := array.FindStringSubmatch(strings.ReplaceAll(cell, "\n", " "))
	if inner == nil {
		if strings.ContainsAny(cell[:1], "{[") && !strings.ContainsAny(cell, "}]") {
			return nil, errors.New("the array is not closed: put the cell in quotes")
		}
		scopes = strings.FieldsFunc(strings.Clone(cell), isScopeSeparator)
		return scopes, customer.CheckScopes(scopes)
	}
	for _, item := range strings.FieldsFunc(strings.Join(inner[1:], ""), isScopeSeparator) {
		parts := element.FindStringSubmatch(item)
		if parts == nil {
			return nil, errors.New(`expected an array of scopes that contain no spaces: use {read,write}, ["read","write"] or read write`)
		}
		if !customer.IsNull(item) && item != "None" { // an outer join makes an array of one NULL
			scopes = append(scopes, strings.Clone(strings.ReplaceAll(strings.Join(parts[1:], ""), `\/`, "/")))
		}
	}
	return scopes, customer.CheckScopes(scopes)
}

var (
	// These match in lower case. MySQL writes a BIT as a byte, or in hexadecimal.
	trueWord  = whole(`t|true|y|yes|on|1|1\.0|\x01|0x01`)
	falseWord = whole(`f|false|n|no|off|0|0\.0|\x00|\\0|0x00`)
	noTime    = whole(`none|nat|nan|never|\+?infinity|0|-1|0000-00-00( 00:00:00(\.0+)?)?`)
	onStatus  = whole(`active|enabled|valid|approved`)
	offStatus = whole(`inactive|disabled|deactivated|invalid|revoked|deleted|blocked|banned|suspended|expired|cancell?ed`)
)

// readSwitch reads a cell that says whether the key works. It returns when the key ends, or the zero time.
func (t *table) readSwitch(r role, cell string) (end time.Time, err error) {
	word := strings.ToLower(cell)
	isOn := onStatus.MatchString(word)
	isOff := offStatus.MatchString(word)
	switch r {
	case asEnabled:
		isOn = isOn || trueWord.MatchString(word)
		isOff = isOff || falseWord.MatchString(word)
	case asDisabled:
		isOn = falseWord.MatchString(word) || word != "-1" && noTime.MatchString(word) || strings.HasPrefix(word, "0001-01-01")
		isOff = trueWord.MatchString(word)
	}
	switch {
	case isOn:
		return end, nil
	case isOff:
		return t.Now, nil
	case r == asStatus:
		return end, errors.New("unknown status: use active or disabled, or assign the column a different role with --column")
	case r == asDisabled:
		if end, err = t.parseTime(cell); err == nil && !end.IsZero() {
			return end, nil
		}
	}
	return end, errors.New("the value must be true or false")
}

var (
	// withOffset matches a time in upper case, and takes apart its date, clock, seconds, and offset from UTC.
	withOffset = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[T ](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)? ?` +
		`(?:Z|UTC|GMT|(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?(?: [A-Z]{3,5}|\[[\w/+-]+])?)$`)
	unixTime  = regexp.MustCompile(`^(\d{10})(\.\d+|\d{3})?$`) // seconds or milliseconds, from 2001 to 2286
	yearFirst = regexp.MustCompile(`^(\d{4})/(\d\d)/(\d\d)`)
)

// secondsLeft matches a positive number that is too small for a Unix time.
var secondsLeft = regexp.MustCompile(`^([1-9]\d{0,8})(\.\d+)?$`)

// readExpiry is parseTime, but a column ttl may also hold the seconds that are left. Kong's API has those, and its database has times.
func (t *table) readExpiry(row *Row, cell string) (time.Time, error) {
	m := secondsLeft.FindStringSubmatch(cell)
	if m == nil || squeeze(t.columns[t.find(asExpires)].heading) != "ttl" {
		return t.parseTime(cell)
	}
	t.remark(row, "the `ttl` column is counted from the time of this import, not the export, so the key expires later than it originally would have")
	left, err := time.ParseDuration(m[1] + "s")
	return t.Now.Add(left), err
}

// parseTime returns the zero time for never. It refuses 01/02/2027 and IST, which mean something else in each country.
func (t *table) parseTime(cell string) (time.Time, error) {
	if noTime.MatchString(strings.ToLower(cell)) {
		return time.Time{}, nil
	}
	if strings.EqualFold(cell, "-infinity") {
		return time.Unix(0, 0), nil
	}
	if m := unixTime.FindStringSubmatch(cell); m != nil {
		seconds, err := strconv.ParseInt(m[1], 10, 64)
		return time.Unix(seconds, 0), err
	}
	if at, err := time.Parse("Mon, 2 Jan 2006 15:04:05 GMT", cell); err == nil {
		return at, nil
	}
	for _, layout := range []string{"2.1.2006", "2.1.2006 15:04", "2.1.2006 15:04:05"} {
		if wall, err := time.Parse(layout, cell); err == nil {
			cell = wall.Format("2006-01-02T15:04:05")
		}
	}
	at, err := config.ParseTime(toRFC3339(yearFirst.ReplaceAllString(strings.ToUpper(cell), "$1-$2-$3")), t.Zone)
	if err != nil {
		return at, errors.New("not a valid time: use 2027-12-31, 2027-12-31T09:00, 2027-12-31 09:00:00+05:30 or a Unix timestamp in " +
			"seconds, or leave the cell empty for no expiry")
	}
	return at, nil
}

// toRFC3339 rewrites a time that has an offset from UTC, and leaves any other text as it is.
func toRFC3339(text string) string {
	m := withOffset.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	twoDigits := func(n string) string { return strings.Repeat("0", 2-len(n)) + n }
	local := m[1] + "T" + m[2] + m[3]
	if m[4] == "" {
		return local + "Z"
	}
	return local + m[4] + twoDigits(m[5]) + ":" + twoDigits(m[6])
}
