package accesslog

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// flawedValue is a value of the current line that can't be read.
type flawedValue struct {
	field Field
	text  []byte
	why   flaw
}

func (v flawedValue) String() string {
	if v.why == "" {
		v.why = timeFlaw(v.text)
	}
	return fmt.Sprintf("the %s %q %s", v.field, excerpt(v.text), v.why)
}

func (f *Format) flaw(field Field, text []byte, why flaw) {
	f.flaws = append(f.flaws, flawedValue{field, text, why})
}

// example returns a line that f has just failed to parse, with the cause if that is known.
func (f *Format) example(line []byte) string {
	if len(f.flaws) == 0 {
		return excerpt(line)
	}
	return fmt.Sprintf("%s (%s)", excerpt(line), f.flaws[0])
}

// Unknown counts the requests that lack a value for one field, although their format has it.
type Unknown struct {
	Absent     int
	Unreadable int
	First      string // says where the first unreadable one is, and why
}

// countFlaws notes what is unknown of the request that f has just parsed.
func (s *Summary) countFlaws(f *Format, file string, line int) {
	if f.noDuration {
		s.unknown(Duration).Absent++
	}
	for _, i := range f.amounts {
		if f.wanted[i] != nil && f.value(f.wanted[i]) == nil {
			s.unknown(f.options.Want[i]).Absent++
		}
	}
	for _, v := range f.flaws {
		u := s.unknown(v.field)
		u.Unreadable++
		if u.First == "" {
			u.First = fmt.Sprintf("%s:%d: %s", file, line, v)
		}
	}
}

func (s *Summary) unknown(field Field) *Unknown {
	if s.Unknown == nil {
		s.Unknown = map[Field]*Unknown{}
	}
	if s.Unknown[field] == nil {
		s.Unknown[field] = new(Unknown)
	}
	return s.Unknown[field]
}

func (d *doubts) warnOfFlaws() {
	s := d.summary
	for _, field := range slices.Sorted(maps.Keys(s.Unknown)) {
		if u := s.Unknown[field]; u.Unreadable > 0 {
			d.warn("bad_value", "%d of %d requests were counted without their %s, which could not be parsed; the first is %s", u.Unreadable, s.Requests, field, u.First)
		}
	}
}

// survey reads the first lines of a file before its records count. It learns how numbers are written, and refuses serial dates.
func (f *Format) survey(lines [][]byte) error {
	var r Record
	var times span
	var example, tiny flawedValue
	var longest time.Duration
	for _, line := range lines {
		if f.parse(line, &r) != request {
			continue
		}
		times.add(r.Time/1e9 + 1)
		if text, _ := f.raw(f.time); example.text == nil {
			example = flawedValue{Time, text, serialDate}
		}
		took, c := f.raw(f.duration)
		longest = max(longest, r.Duration)
		if c != nil && c.unit == 0 && r.Duration > 0 && len(took) > len("0.000001") && f.Name == "csv" {
			tiny = flawedValue{Duration, took, dayFraction}
		}
		f.numbers.learn(took)
		for _, i := range f.amounts {
			f.numbers.learn(f.value(f.wanted[i]))
		}
	}
	if times.low > firstSerialDate && times.high < lastSerialDate && !isDigits(example.text) {
		return fmt.Errorf("%s", example)
	}
	if tiny.text != nil && longest < time.Millisecond {
		return fmt.Errorf("%s", tiny)
	}
	return nil
}

func isDigits(b []byte) bool { return len(b) < 10 && digits(b) >= 0 }
