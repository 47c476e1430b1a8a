package servicecall

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
	"weir/shaping"
)

var noon = time.Unix(1_800_000_000, 0)

func head(t testing.TB, fields ...string) *http1.Head {
	t.Helper()
	h := new(http1.Head)
	h.Reset()
	text := "GET / HTTP/1.1\r\n" + strings.Join(append(fields, "Host: a\r\n\r\n"), "\r\n")
	if n, _ := h.ParseRequest([]byte(text), http1.Limits{Bytes: len(text), Fields: 100}); n == 0 {
		t.Skip("not a valid head")
	}
	return h
}

func sample() Context {
	c := New(Client, noon)
	c.Impatient = shaping.OfClient
	c.Class = shaping.Class{Band: shaping.High, Weight: 1000, Flow: 1<<64 - 2}
	return c
}

func TestContextSurvivesTheHeader(t *testing.T) {
	sent := sample()
	member := string(sent.AppendBaggage(nil, head(t), nil))
	if value := strings.TrimPrefix(member, "weir="); len(member) != 37 || url.QueryEscape(value) != value {
		t.Errorf("the member %q should have 37 bytes, and need no escapes", member)
	}
	want := sent
	want.Source = Inherited
	for _, fields := range [][]string{
		{"Baggage: " + member},
		{"baggage: a=1 , " + strings.Replace(member, "=", " = ", 1) + ";property=1,b=2"},
		{"baggage: broken", "baggage: " + member},
		{"baggage: " + member + "," + member},
	} {
		if got := Read(head(t, fields...), noon.Add(time.Minute)); got != want {
			t.Errorf("%q: got %+v, want %+v", fields, got, want)
		}
	}
}

func TestUnusableMembersBeginANewChain(t *testing.T) {
	c, other, heavy := sample(), sample(), sample()
	heavy.Class.Weight = 1001
	member := "baggage: " + string(c.AppendBaggage(nil, head(t), nil))
	for name, test := range map[string]struct {
		fields []string
		after  time.Duration
		want   Source
	}{
		"no header":          {nil, 0, Missing},
		"other members":      {[]string{"baggage: a=1,weirdo=2"}, 0, Missing},
		"hop-by-hop":         {[]string{member, "Connection: baggage"}, 0, Missing},
		"empty":              {[]string{"baggage: weir="}, 0, Malformed},
		"cut short":          {[]string{member[:len(member)-1]}, 0, Malformed},
		"not Base64":         {[]string{member[:len(member)-1] + "%"}, 0, Malformed},
		"a later version":    {[]string{strings.Replace(member, "=AQ", "=Ag", 1)}, 0, Malformed},
		"too heavy":          {[]string{"baggage: " + string(heavy.AppendBaggage(nil, head(t), nil))}, 0, Malformed},
		"two that differ":    {[]string{member + "," + string(other.AppendBaggage(nil, head(t), nil))}, 0, Malformed},
		"a background job's": {[]string{member}, 2 * time.Minute, Expired},
		"from the future":    {[]string{member}, -2 * time.Minute, Expired},
	} {
		got := Read(head(t, test.fields...), noon.Add(test.after))
		if got.Source != test.want || got.ID == c.ID || got.Impatient != shaping.Patient || got.HasTenant() {
			t.Errorf("%s: got %+v, want a new context that is %v", name, got, test.want)
		}
	}
}

func TestProgressIsKeptForEachPool(t *testing.T) {
	p := new(Progress)
	record := p.Of(7, 100)
	for want := range 200 {
		if got := record.CountCall(); got != min(want, 127) {
			t.Fatalf("call %d follows %d others", want, got)
		}
	}
	if record.HasBegun() {
		t.Error("a request has begun without a permit")
	}
	record.Begin()
	if !p.Of(7, 100).HasBegun() || p.Of(7, 100).Calls() != 127 {
		t.Error("the record has lost its state")
	}
	if other := p.Of(7, 200); other.HasBegun() || other.Calls() > 0 {
		t.Error("another pool shares the record")
	}
}

func TestDepartures(t *testing.T) {
	for name, test := range map[string]struct {
		left, servedEach int
		apart            time.Duration
		want             bool
	}{
		"four clients":       {4, 0, 200 * time.Millisecond, true},
		"three clients":      {3, 0, 200 * time.Millisecond, false},
		"a closed tab":       {30, 0, time.Millisecond, false},
		"one now and then":   {20, 0, 4 * time.Second, false},
		"one in five":        {20, 4, 200 * time.Millisecond, true},
		"a large site's few": {200, 20, 200 * time.Millisecond, false},
	} {
		var d Departures
		now, raised := mono.Time(time.Hour), false
		for client := range uint64(test.left) {
			now = now.Add(test.apart)
			d.Left(1, client, now)
			raised = raised || d.Impatient(1).HasAll(now)
			for range test.servedEach {
				d.Served(1, now)
			}
		}
		if raised != test.want {
			t.Errorf("%s: clients give up: got %v, want %v", name, raised, test.want)
		}
		if d.Impatient(2).HasAny(now) || d.Impatient(1).HasAny(now.Add(5*time.Second)) {
			t.Errorf("%s: the alarm covers another kind, or doesn't end", name)
		}
	}
}

func TestDeparturesAreBounded(t *testing.T) {
	var d Departures
	for kind := range Kind(maxKinds + 10) {
		d.Left(kind, 1, 1)
	}
	if got := len(*d.tallies.Load()); got != maxKinds {
		t.Errorf("%d kinds have a tally, want %d", got, maxKinds)
	}
	d.Left(1<<20, 1, mono.Time(time.Minute))
	if got := len(*d.tallies.Load()); got != 1 {
		t.Errorf("a minute later, %d kinds have a tally, want 1", got)
	}
}

func TestNames(t *testing.T) {
	names := new(Names)
	names.Set(1, []byte("acme"))
	names.Set(2, []byte("globex"))
	names.Set(0xab<<32|2, []byte("initech"))
	for flow, want := range map[uint64]string{1: "acme", 0xab<<32 | 2: "initech", 2: "inherited:0", 0xcd << 32: "inherited:cd"} {
		if got := string(names.Append(nil, flow)); got != want {
			t.Errorf("flow %x is called %q, want %q", flow, got, want)
		}
	}
}
