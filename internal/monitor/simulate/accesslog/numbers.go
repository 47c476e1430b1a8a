package accesslog

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

// flaw says why a value can't be read. It completes a sentence about the value, and is empty for one that can.
type flaw string

const (
	notANumber   flaw = "is not a number"
	notADuration flaw = "is not a valid duration: expected a value such as 2.5, 2.5 s, 250ms or 00:00:02.5"
	notAStatus   flaw = "is not a valid status code: expected a value such as 200"
	twoReadings  flaw = "could contain either a decimal separator or a thousands separator: export numbers without thousands separators"
	noHours      flaw = "may be hours and minutes, or minutes and seconds: export durations in seconds"
	dayFraction  flaw = "looks like a spreadsheet's fraction of a day: export seconds, or pass --map duration_s=COLUMN if it is in seconds"
	tooLong      flaw = "is more than a year: specify the column's unit, as in --map duration_ms=COLUMN"
)

const longestDuration = 365 * 24 * time.Hour

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millis": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "h": time.Hour,
}

// numbers reads the numbers of one file.
type numbers struct {
	semicolons                 bool // separate its columns, as where the comma is a decimal one
	decimalComma, decimalPoint bool // a value has shown which it has
}

// isGrouped reports whether b starts like 1,500 or 12,345,678, with that separator. It returns the length of that part.
func isGrouped(b []byte, separator byte) (length int, ok bool) {
	length = len(b) - len(bytes.TrimLeft(b, "0123456789"))
	if length == 0 || length > 3 || b[0] == '0' {
		return 0, false
	}
	first := length
	for byteAt(b, length) == separator && len(b) >= length+4 && digits(b[length+1:length+4]) >= 0 {
		length += 4
	}
	return length, length > first && !isDigit(byteAt(b, length))
}

// learn looks at a value before the file is read.
func (n *numbers) learn(b []byte) {
	n.decimalComma = n.decimalComma || showsDecimal(b, ',', '.')
	n.decimalPoint = n.decimalPoint || showsDecimal(b, '.', ',')
}

// showsDecimal reports whether b is a number in which mark can only begin the decimals.
func showsDecimal(b []byte, mark, other byte) bool {
	if length, grouped := isGrouped(b, other); grouped {
		return byteAt(b, length) == mark && isDigit(byteAt(b, length+1))
	}
	i := bytes.IndexByte(b, mark)
	_, grouped := isGrouped(b, mark)
	return i > 0 && digits(b[:i]) >= 0 && isDigit(byteAt(b, i+1)) && !grouped
}

// number reads the number at the start of b, which may have thousands separators.
func (n *numbers) number(b []byte) (whole, billionths int64, rest []byte, why flaw) {
	separator, point := byte(','), byte('.')
	_, groupedByPoint := isGrouped(b, '.')
	if n.decimalComma || n.semicolons && !n.decimalPoint && groupedByPoint {
		separator, point = point, separator
	}
	length, grouped := isGrouped(b, separator)
	if !grouped {
		whole, billionths, rest = decimal(b)
		if len(rest) == len(b) {
			why = notANumber
		}
		return whole, billionths, rest, why
	}
	if length < len("1,000,000") && byteAt(b, length) != point {
		return 0, 0, nil, twoReadings
	}
	for _, c := range b[:min(length, len("999,999,999,999,999"))] {
		if c != separator {
			whole = whole*10 + int64(c-'0')
		}
	}
	_, billionths, rest = decimal(b[length-1:])
	return whole, billionths, rest, ""
}

// appendAmount appends a cost or a size as a whole number. A fraction is rounded up, as the gateway does.
func (n *numbers) appendAmount(dst, b []byte) ([]byte, flaw) {
	whole, billionths, rest, why := n.number(bytes.TrimPrefix(b, []byte("+")))
	if byteAt(rest, 0) == 'E' { // a spreadsheet's, which has kept enough digits for an amount
		whole, billionths, rest = decimal(bytes.ReplaceAll(bytes.ToLower(b), []byte(","), []byte(".")))
	}
	switch {
	case why != "":
		return dst, why
	case len(rest) > 0:
		return dst, notANumber
	case billionths > 0:
		whole++
	}
	return strconv.AppendInt(dst, whole, 10), ""
}

// duration reads a number of units, a time on a clock, or numbers with their own units. It adds up a list, which nginx logs for
// several attempts.
func (n *numbers) duration(b []byte, unit time.Duration) (time.Duration, flaw) {
	if i := bytes.IndexByte(b, ':'); i > 0 && b[i-1] != ' ' {
		return clockDuration(b)
	}
	var sum float64
	for b = bytes.TrimPrefix(b, []byte("+")); len(b) > 0; b = bytes.TrimLeft(b, ",:- ") {
		whole, billionths, rest, why := n.number(b)
		if why == notANumber {
			why = notADuration
		}
		if why != "" {
			return 0, why
		}
		own, rest, known := unitAt(rest, unit)
		if !known {
			return 0, notADuration
		}
		sum += float64(whole)*float64(own) + float64(billionths)*float64(own)/1e9
		b = rest
	}
	if sum > float64(longestDuration) {
		return 0, tooLong
	}
	return time.Duration(math.Round(sum)), ""
}

// unitAt reads the unit behind a number. Without one, the number must end its item of the list.
func unitAt(b []byte, usual time.Duration) (unit time.Duration, rest []byte, ok bool) {
	if len(b) == 0 || hasPrefix(b, ", ") || hasPrefix(b, " : ") {
		return usual, b, true
	}
	b = bytes.TrimLeft(b, " \u00a0")
	length := bytes.IndexAny(b, "0123456789, ")
	if length < 0 {
		length = len(b)
	}
	unit, ok = durationUnits[string(b[:length])]
	return unit, b[length:], ok
}

// clockDuration reads 00:00:02.5, or the 00:02.5 of a spreadsheet.
func clockDuration(b []byte) (time.Duration, flaw) {
	var sum time.Duration
	colons := bytes.Count(b, []byte(":"))
	for range colons {
		part := before(b, ':')
		if len(part) == 0 || len(part) > 4 || digits(part) < 0 || colons > 2 {
			return 0, notADuration
		}
		sum = 60 * (sum + time.Duration(digits(part))*time.Second)
		b = after(b, ':')
	}
	seconds, billionths, rest := decimal(b)
	switch {
	case len(b) == 0 || len(rest) > 0 || seconds > 59:
		return 0, notADuration
	case colons == 1 && digits(b) >= 0:
		return 0, noHours
	}
	return sum + time.Duration(seconds)*time.Second + time.Duration(billionths), ""
}
