package accesslog

import (
	"regexp"
)

// appendISO appends a time such as 14.03.2026 9:05:00.5, which has the day first wherever it is used, as 2026-03-14 09:05:00.5.
func appendISO(dst, b []byte) (_ []byte, ok bool) {
	day, month := before(b, '.'), before(after(b, '.'), '.')
	rest := after(after(b, '.'), '.')
	if !isShortNumber(day) || !isShortNumber(month) || len(rest) < 4 || digits(rest[:4]) < 0 {
		return dst, false
	}
	dst = append(dst, rest[:4]...)
	dst = appendTwoDigits(append(dst, '-'), month)
	dst = appendTwoDigits(append(dst, '-'), day)
	for rest = rest[4:]; byteAt(rest, 0) == ' ' || byteAt(rest, 0) == ','; {
		rest = rest[1:]
	}
	hour := before(rest, ':')
	dst = append(appendTwoDigits(append(dst, ' '), hour), rest[len(hour):]...)
	return dst, isShortNumber(hour) && isISOTime(dst)
}

func isShortNumber(b []byte) bool { return len(b) > 0 && len(b) <= 2 && digits(b) >= 0 }

func appendTwoDigits(dst, number []byte) []byte {
	if len(number) == 1 {
		dst = append(dst, '0')
	}
	return append(dst, number...)
}

// isDottedTime reports whether b starts like 14.03.2026 16:19:48.
func isDottedTime(b []byte) bool {
	return len(b) >= 19 && b[2] == '.' && b[5] == '.' && b[13] == ':' && b[16] == ':'
}

// A spreadsheet counts days from 1900. These are the years 2000 and 2100.
const firstSerialDate, lastSerialDate = 36526, 73051

const serialDate flaw = "looks like a spreadsheet's serial date: format the column as yyyy-mm-dd hh:mm:ss.000 before you export it"

// timeFlaws name the usual causes of a time that can't be read.
var timeFlaws = []struct {
	form *regexp.Regexp
	why  flaw
}{
	{regexp.MustCompile(`^\d[.,]\d+E\+?\d+$`), "was rounded by a spreadsheet: export the column as text, or with all its digits"},
	{regexp.MustCompile(`^\d{1,2}[/-]\d{1,2}[/-]\d{2,4}\b`), "could be day-first or month-first: write dates as 2026-03-14 or 14.03.2026"},
	{regexp.MustCompile(`^\d{1,2}\.\d{1,2}\.\d\d\b`), "has a two-digit year: write dates as 2026-03-14 or 14.03.2026"},
	{regexp.MustCompile(`(?i)[ap]m$`), "uses a 12-hour clock: use 24-hour times"},
	{regexp.MustCompile(`^[\d./-]{8,10}(?:[ T,]+\d\d?:\d\d)?$`), "has no seconds: format the column as yyyy-mm-dd hh:mm:ss.000 before you export it"},
	{regexp.MustCompile(`^\d\d?:\d\d`), "has no date: add a column named `date`"},
}

// timeFlaw says why a time can't be read.
func timeFlaw(b []byte) flaw {
	for _, f := range timeFlaws {
		if f.form.Match(b) {
			return f.why
		}
	}
	return "is not a valid time: expected a timestamp such as 2026-12-18T16:19:48Z or a Unix time"
}
