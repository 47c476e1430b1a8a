package rls

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/internal/config"
	"weir/internal/net/http1"
)

func nested(number protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), slices.Concat(parts...))
}

func entry(key, value string) []byte {
	return nested(1, appendString(nil, 1, key), appendString(nil, 2, value))
}

func framed(parts ...[]byte) []byte {
	m := slices.Concat(parts...)
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(m))), m...)
}

var (
	domain = appendString(nil, 1, "shop")
	sample = framed(
		nested(2, entry("user", "a"), entry("path", "/x")),
		nested(2, entry("user", "b"), nested(3), nested(2, appendVarint(nil, 1, 7), appendVarint(nil, 2, 2), appendWrapped(nil, 3, 5))),
		appendVarint(nil, 3, 4), appendString(nil, 99, "unknown"), domain,
	)
)

func TestDecode(t *testing.T) {
	var r Request
	if err := r.Decode(sample); err != nil {
		t.Fatal(err)
	}
	first, second := r.Descriptors[0], r.Descriptors[1]
	if r.Domain != "shop" || first.Hits != 4 || first.HasLimit() || !slices.Equal(first.Entries, []Entry{{"user", "a"}, {"path", "/x"}}) {
		t.Errorf("got %+v", r)
	}
	if second.Hits != 0 || second.Limit != 7 || second.Window != 5*time.Minute || !slices.Equal(second.Entries, []Entry{{"user", "b"}}) {
		t.Errorf("got %+v", second)
	}
	if n := testing.AllocsPerRun(10, func() { _ = r.Decode(sample) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestDecodeFaults(t *testing.T) {
	one := nested(2, entry("k", "v"))
	longLimit := nested(2, appendVarint(nil, 2, uint64(Year)), appendWrapped(nil, 3, 1<<31))
	for _, c := range []struct {
		body []byte
		want string
	}{
		{nil, "exactly one message"},
		{slices.Concat(sample, sample), "exactly one message"},
		{append([]byte{1}, sample[1:]...), "compressed"},
		{framed(domain, one[:len(one)-1]), "not valid protobuf"},
		{framed(one), "no domain"},
		{framed(domain), "no descriptor"},
		{framed(domain, nested(2, nested(2))), "invalid unit"},
		{framed(domain, nested(2, longLimit)), "invalid unit"},
		{framed(domain, slices.Repeat(one, MaxDescriptors+1)), "more than 256 descriptors"},
		{framed(domain, nested(2, slices.Repeat(entry("k", "v"), MaxEntries+1))), "more than 4096 entries"},
	} {
		if err := new(Request).Decode(c.body); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

// FuzzDecode decodes into a used Request, which must end up as a new one does, and answers it.
func FuzzDecode(f *testing.F) {
	f.Add(sample[prefixLen:])
	f.Fuzz(func(t *testing.T, m []byte) {
		var used, fresh Request
		_ = used.Decode(sample)
		_, _ = DecodeHealthCheck(framed(m))
		err := fresh.Decode(framed(m))
		if again := used.Decode(framed(m)); (err == nil) != (again == nil) {
			t.Fatalf("%v, and then %v", err, again)
		}
		if err != nil {
			return
		}
		var statuses []Status
		for i, d := range fresh.Descriptors {
			if other := used.Descriptors[i]; !slices.Equal(d.Entries, other.Entries) || d.Hits != other.Hits || d.HasLimit() != (d.Window > 0) {
				t.Fatalf("%+v and %+v", d, other)
			}
			name := string(AppendKey(nil, fresh.Domain, d.Entries, nil))
			if strings.Count(name, ",") != len(d.Entries) || strings.Count(name, "=") != len(d.Entries) {
				t.Fatalf("the key %q is ambiguous", name)
			}
			statuses = append(statuses, Status{HasLimit: true, Name: name, Limit: int64(d.Limit), Window: d.Window})
		}
		var response fields
		response.rest, response.err = message(AppendResponse(nil, statuses, new(http1.Head)))
		count := 0
		for response.next() {
			count++
		}
		if response.err != nil || count != 1+len(statuses) {
			t.Fatalf("the response has %d fields for %d statuses: %v", count, len(statuses), response.err)
		}
	})
}

func TestWildcards(t *testing.T) {
	var list []config.RLSRule
	for _, value := range []string{"", "a*a", "a*", "*/x/*/y", "aba"} {
		list = append(list, config.RLSRule{Name: value, Match: []config.RLSEntry{{Key: "k", Value: value}}})
	}
	rules := NewRules(list)
	for value, want := range map[string]string{
		"aba": "aba", "aca": "a*a", "aa": "a*a", "a": "a*", "/x//y": "*/x/*/y", "1/x/2/y/y": "*/x/*/y", "/x/y": "", "": "",
	} {
		if got := rules.Match([]Entry{{"k", value}}).Name; got != want {
			t.Errorf("%q matches %q, want %q", value, got, want)
		}
	}
	if rules.Match(nil) != nil || rules.Match([]Entry{{"k", "a"}, {"k", "a"}}) != nil {
		t.Error("a rule matches at another depth")
	}
}

func TestInUnits(t *testing.T) {
	for window, want := range map[time.Duration][3]int64{
		0:                      {10, int64(NoUnit), 1},
		100 * time.Millisecond: {100, int64(Second), 1},
		90 * time.Second:       {10, int64(Second), 90},
		7 * day:                {10, int64(Week), 1},
		60 * day:               {10, int64(Month), 2},
	} {
		if limit, unit, times := inUnits(10, window); [3]int64{limit, int64(unit), times} != want {
			t.Errorf("10 per %v: %d per %d of unit %d", window, limit, times, unit)
		}
	}
}
