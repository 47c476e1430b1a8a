package accesslog

import (
	"bytes"
	"strings"
	"time"
)

// lastSecond is in the year 2200. Later times are mistakes, and would soon overflow.
const lastSecond = 7_258_118_400

// clock parses times. It remembers the last hour, so most lines cost one comparison and four digits.
type clock struct {
	location   *time.Location
	hour, zone []byte // as logged
	base       int64  // what they mean, in Unix seconds
	zoneless   bool   // a time had no zone
	iso        []byte // a dotted time, rewritten
}

// isCommonTime reports whether b starts like 18/Dec/2026:16:19:48.
func isCommonTime(b []byte) bool { return len(b) >= 20 && b[2] == '/' && b[6] == '/' && b[14] == ':' }

// isISOTime reports whether b starts like 2026-12-18T16:19:48.
func isISOTime(b []byte) bool { return len(b) >= 19 && b[4] == b[7] && b[13] == ':' && b[16] == ':' }

// timeLength returns how many bytes at the start of b surely belong to a time.
func timeLength(b []byte) int {
	if !isCommonTime(b) && !isISOTime(b) && !isDottedTime(b) {
		return 0
	}
	n := 19
	for n < len(b) && (isDigit(b[n]) || b[n] == '.') {
		n++
	}
	if len(b) >= n+6 && b[n] == ' ' && (b[n+1] == '+' || b[n+1] == '-') && isDigit(b[n+2]) && isDigit(b[n+3]) {
		n += len(" +0100")
	}
	return n
}

// parse returns the time in Unix nanoseconds.
func (c *clock) parse(b []byte) (int64, bool) {
	n := len("2026-12-18T16")
	if isCommonTime(b) {
		n = len("18/Dec/2026:16")
	} else if !isISOTime(b) || isDottedTime(b) {
		var dotted bool
		c.iso, dotted = appendISO(c.iso[:0], b)
		if !dotted {
			return unixTime(b)
		}
		b = c.iso
	}
	second, nanos, zone := decimal(b[n+4:])
	if b[n+1]-'0' > 5 || !isDigit(b[n+2]) || !isDigit(b[n+4]) || second > 60 {
		return 0, false
	}
	if !(bytes.Equal(b[:n], c.hour) && bytes.Equal(zone, c.zone)) && !c.setHour(b[:n], zone) {
		return 0, false
	}
	return (c.base+int64(b[n+1]-'0')*600+int64(b[n+2]-'0')*60+second)*1e9 + nanos, true
}

func (c *clock) setHour(hour, zone []byte) bool {
	var year, month, day int
	if hour[2] == '/' {
		name := []byte{' ', hour[3] | 0x20, hour[4] | 0x20, hour[5] | 0x20}
		month = (strings.Index(" jan feb mar apr may jun jul aug sep oct nov dec", string(name)) + 4) / 4
		year, day = digits(hour[7:11]), digits(hour[:2])
	} else {
		year, month, day = digits(hour[:4]), digits(hour[5:7]), digits(hour[8:10])
	}
	location := time.UTC
	if len(zone) == 0 && c.location != nil {
		location = c.location
	}
	h := digits(hour[len(hour)-2:])
	t := time.Date(year, time.Month(month), day, h, 0, 0, 0, location)
	offset, ok := zoneOffset(zone)
	base := t.Unix() - int64(offset)
	if _, m, d := t.Date(); !ok || int(m) != month || d != day || base < 0 || base > lastSecond {
		return false
	}
	c.hour, c.zone, c.base = append(c.hour[:0], hour...), append(c.zone[:0], zone...), base
	c.zoneless = c.zoneless || len(zone) == 0 && c.location == nil
	return true
}

// zoneOffset reads Z, UTC, +01, +0100 or +01:00, and returns seconds.
func zoneOffset(zone []byte) (int, bool) {
	zone = before(bytes.TrimSpace(zone), ' ')
	switch string(zone) {
	case "", "Z", "z", "UTC", "GMT":
		return 0, true
	}
	if len(zone) < 3 || len(zone) > 6 || zone[0] != '+' && zone[0] != '-' {
		return 0, false
	}
	hours, minutes := digits(zone[1:3]), digits(bytes.TrimPrefix(zone[3:], []byte(":")))
	offset := hours*3600 + minutes*60
	if zone[0] == '-' {
		offset = -offset
	}
	return offset, uint(hours) < 24 && uint(minutes) < 60
}

// digits returns the value of a few digits, or -1 if b holds anything else.
func digits(b []byte) (n int) {
	for _, c := range b {
		if !isDigit(c) {
			return -1
		}
		n = n*10 + int(c-'0')
	}
	return n
}

// unixTime tells seconds, milliseconds, microseconds and nanoseconds apart by the number's size.
func unixTime(b []byte) (int64, bool) {
	whole, billionths, rest := decimal(b)
	unit, seconds := int64(1e9), whole
	for seconds >= 1e11 {
		unit, seconds = unit/1000, seconds/1000
	}
	return whole*unit + billionths*unit/1e9, len(b) > 0 && len(rest) == 0 && seconds <= lastSecond
}
