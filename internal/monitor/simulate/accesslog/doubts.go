package accesslog

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/maphash"
	"math/bits"
	"slices"
	"time"
)

const (
	fewRequests  = 20 // fewer say nothing about a log
	maxLandmarks = 1 << 17
)

var seed = maphash.MakeSeed()

// doubts watches the requests for signs that the logs do not show the traffic as it was.
type doubts struct {
	summary *Summary
	file    fileDoubts

	// A landmark is the hash of a minute's first line and the time before it. Meeting many again means that logs overlap.
	landmarks map[uint64]int32 // the file of each, in names
	names     []string

	leader    []byte // the majority's address, by Boyer and Moore's vote
	lead      int
	votes     int
	anonymous int // votes without an address, in formats that have one
}

// fileDoubts is the part of doubts that starts anew with each file.
type fileDoubts struct {
	name                  string
	times                 span
	firstCount, lastCount int64 // of the server's request counter
	previous              int64
	minutes               uint64 // of the hour, a bit each
	rate                  int64  // the last sample rate below 1, in billionths
	landmarks             int
	repeats               int
	repeatsOf             string
}

// span is the range of some positive numbers.
type span struct{ low, high int64 }

func (s *span) add(n int64) {
	if n < s.low || s.high == 0 {
		s.low = n
	}
	s.high = max(s.high, n)
}

// warn adds a warning. Damage and repetition are reported for each file, bad values for each field, and the other kinds once.
func (d *doubts) warn(kind, format string, args ...any) {
	s := d.summary
	if kind == "truncated" || kind == "repeated" || kind == "bad_value" || !slices.ContainsFunc(s.Warnings, func(w Warning) bool { return w.Kind == kind }) {
		s.Warnings = append(s.Warnings, Warning{kind, fmt.Sprintf(format, args...)})
	}
}

// observe notes the request that f has just parsed.
func (d *doubts) observe(f *Format, line []byte, at int64) {
	file := &d.file
	file.times.add(at)
	if minute := at / 60e9; minute != file.previous/60e9 {
		file.minutes |= 1 << (minute % 60)
		file.landmarks++
		landmark := maphash.Bytes(seed, line) + uint64(file.previous)
		if in, ok := d.landmarks[landmark]; ok {
			file.repeats, file.repeatsOf = file.repeats+1, d.names[in]
		} else if len(d.landmarks) < maxLandmarks {
			d.landmarks[landmark] = int32(len(d.names) - 1)
		}
	}
	file.previous = at
	if rate, _ := f.raw(f.rate); rate != nil {
		if whole, billionths, _ := decimal(rate); whole == 0 {
			file.rate = cmp.Or(billionths, file.rate)
		} else if whole > 1 { // one in so many
			file.rate = 1e9 / whole
		}
	}
	if counter, _ := f.raw(f.sequence); counter != nil {
		file.lastCount = int64(digits(counter))
		file.firstCount = cmp.Or(file.firstCount, file.lastCount)
	}
	if n := d.summary.Requests; n <= 1000 || n%7 == 0 { // a sample is enough, and faster
		d.vote(f)
	}
}

func (d *doubts) vote(f *Format) {
	d.votes++
	switch client := f.value(f.client); {
	case f.client == nil:
	case client == nil:
		d.anonymous++
	case d.lead == 0:
		d.leader, d.lead = append(d.leader[:0], client...), 1
	case bytes.Equal(client, d.leader):
		d.lead++
	default:
		d.lead--
	}
}

func (d *doubts) finishFile(f *Format, requests int) {
	if requests == 0 {
		return
	}
	file := &d.file
	const sampled = "%s is sampled or filtered, and contains about %.3g%% of the requests: a limit would refuse far more requests than this report shows"
	if file.rate > 0 {
		d.warn("sampled", sampled, file.name, float64(file.rate)/1e7)
	}
	if served := file.lastCount - file.firstCount + 1; requests >= fewRequests && served > int64(requests)*3/2 {
		d.warn("sampled", sampled, file.name, 100*float64(requests)/float64(served))
	}
	if file.repeats >= min(3, max(1, file.landmarks)) && file.repeats*20 >= file.landmarks {
		d.warn("repeated", "%s has lines repeated from %s: duplicate requests inflate the refusals, so exclude any copies", file.name, file.repeatsOf)
	}
	switch minutes, length := bits.OnesCount64(file.minutes), time.Duration(file.times.high-file.times.low); {
	case minutes < 4 && length > 3*time.Hour && requests > 1000:
		d.warn("made_up_times", "the timestamps in %s look synthetic: all requests fall in only %d of the 60 minutes of the hour, so don't base limits on this log", file.name, minutes)
	case length == 0 && requests > 1000:
		d.warn("made_up_times", "the timestamps in %s look synthetic: they are all the same", file.name)
	case time.Unix(0, file.times.high).Year() < 1990:
		d.warn("made_up_times", "the timestamps in %s look synthetic: they are before 1990 (numbers are read as Unix seconds)", file.name)
	}
	if !f.fractions {
		d.summary.WholeSeconds = true
		d.warn("whole_seconds", "timestamps are in whole seconds, so results for per-second limits and small bursts are approximate")
	}
	if f.clock.zoneless {
		d.warn("no_zone", "the timestamps in %s have no time zone and were read as UTC: pass --timezone if they are local", file.name)
	}
	if f.Name == "guessed" {
		d.warn("guessed", "the format of %s was guessed as %s: pass the server's log_format or LogFormat line with --format to be sure", file.name, f.names())
	}
}

func (d *doubts) finish() {
	s := d.summary
	if s.Requests >= fewRequests && d.lead*10 >= d.votes*9 {
		d.warn("one_address", "nearly all requests come from one address, %s: if that is a load balancer, log X-Forwarded-For and pass --map ip=http_x_forwarded_for", excerpt(d.leader))
	}
	if d.anonymous*20 > d.votes {
		d.warn("no_address", "about %d%% of the requests have no client address: per-IP limits cannot tell their clients apart", 100*d.anonymous/d.votes)
	}
	d.warnOfFlaws()
	if s.Unread > 0 {
		e := s.Examples[0]
		d.warn("unread", "%d of %d lines could not be parsed; the first is %s:%d: %s", s.Unread, s.Unread+s.Requests, e.File, e.Line, e.Text)
	}
}
