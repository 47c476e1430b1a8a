package orca

import (
	"encoding/base64"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

const (
	start   = mono.Time(time.Hour)
	kvCache = "named_metrics.kv_cache_usage_perc"
)

// head returns a response head with those names and values.
func head(fields ...string) *http1.Head {
	h := new(http1.Head)
	h.BeginResponse(200, "OK")
	for i := 0; i < len(fields); i += 2 {
		h.Add(fields[i], fields[i+1])
	}
	return h
}

func double(number protowire.Number, v float64) string {
	return string(protowire.AppendFixed64(protowire.AppendTag(nil, number, protowire.Fixed64Type), math.Float64bits(v)))
}

func nested(number protowire.Number, s string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), s))
}

func encode(message string) string { return base64.RawStdEncoding.EncodeToString([]byte(message)) }

var reports = []struct {
	name, field, text, metric string
	want                      float64
	problem                   string
}{
	{name: "vLLM's text", field: "Endpoint-Load-Metrics", metric: kvCache, want: 0.4,
		text: "TEXT named_metrics.num_requests_waiting=700.0, named_metrics.kv_cache_usage_perc=0.4"},
	{name: "an exponent", field: plainField, text: "TEXT named_metrics.kv_cache_usage_perc=5e-05", metric: kvCache, want: 0.00005},
	{name: "two engines", field: plainField, text: "TEXT " + kvCache + "=0.25, " + kvCache + "=1.0", metric: kvCache, want: 0.625},
	{name: "colons", field: plainField, text: "TEXT cpu_utilization:0.3,eps:2", want: 0.3},
	{name: "a colon in a name", field: plainField, text: "TEXT named_metrics.a:b=0.3", metric: "named_metrics.a:b", want: 0.3},
	{name: "the application comes first", field: plainField, text: "TEXT cpu_utilization=0.3,application_utilization=0.2", want: 0.2},
	{name: "unless it is 0", field: plainField, text: "TEXT cpu_utilization=0.3,application_utilization=0", want: 0.3},
	{name: "an idle application", field: plainField, text: "TEXT application_utilization=0", want: 0},
	{name: "over a soft limit", field: plainField, text: "TEXT cpu_utilization=1.5", want: 1.5},
	{name: "another metric is absurd", field: plainField, text: "TEXT cpu_utilization=0.5, eps=nan, new=1", want: 0.5},
	{name: "JSON", field: plainField, text: `JSON {"named_metrics": {"kv_cache_usage_perc": 0.4}}`, metric: kvCache, want: 0.4},
	{name: "protobuf's JSON", field: jsonField, text: `{"cpuUtilization":"0.7","rps":"3","x":null}`, want: 0.7},
	{name: "JSON twice", field: jsonField, text: `JSON {"utilization":{"gpu":1}}`, metric: "utilization.gpu", want: 1},
	{name: "binary", field: binaryField, text: encode(double(1, 0.25) + "\x18\x07" + double(9, 0.5)), want: 0.5},
	{name: "padded", field: plainField, text: "BIN " + encode(double(2, 0.25)+"\x18\x07") + "=", metric: memory, want: 0.25},
	{name: "a binary map", field: binaryField, text: encode(nested(5, double(2, 0.75)+nested(1, "db"))), metric: "utilization.db", want: 0.75},
	{name: "a zero in a map", field: binaryField, text: encode(nested(8, nested(1, "q"))), metric: "named_metrics.q", want: 0},

	{name: "no report", field: "server", text: "x", problem: "do not include an ORCA load report"},
	{name: "other names", field: plainField, text: "TEXT named_metrics.b=1, named_metrics.a\x1b=1",
		problem: `no application_utilization or cpu_utilization, only named_metrics.a\u001b, named_metrics.b: set`},
	{name: "an empty report", field: plainField, text: "TEXT", metric: kvCache, problem: "no " + kvCache + ", and no other metrics"},
	{name: "an empty message", field: binaryField, problem: "no other metrics"},
	{name: "NaN", field: plainField, text: "TEXT application_utilization=NaN,cpu_utilization=0.1", problem: "utilization=NaN"},
	{name: "infinity", field: binaryField, text: encode(double(1, math.Inf(1))), problem: "=+Inf"},
	{name: "negative", field: plainField, text: "TEXT cpu_utilization=-1", problem: "=-1"},
	{name: "a percentage", field: plainField, text: "TEXT cpu_utilization=85", problem: "=85 is not a valid utilization"},
	{name: "no format", field: plainField, text: "cpu_utilization=0.5", problem: "TEXT, JSON or BIN"},
	{name: "no number", field: plainField, text: "TEXT cpu_utilization=", problem: "name=number"},
	{name: "no name", field: plainField, text: "TEXT 0.5", problem: "name=number"},
	{name: "cut JSON", field: plainField, text: `JSON {"cpu_utilization":0.5`, problem: "JSON object"},
	{name: "a cut message", field: binaryField, text: encode(double(1, 0.5)[:5]), problem: "protocol buffer"},
	{name: "a cut entry", field: binaryField, text: encode(double(1, 0.5) + nested(8, "\x0a\x09x")), problem: "protocol buffer"},
	{name: "not base64", field: binaryField, text: "!!", problem: "base64"},
	{name: "too long", field: plainField, text: "TEXT cpu_utilization=0.5" + strings.Repeat("0", maxReport), problem: "longer"},
}

func TestFormats(t *testing.T) {
	for _, c := range reports {
		t.Run(c.name, func(t *testing.T) {
			var e Endpoint
			e.Read(c.metric, start)
			e.Observe(head(c.field, c.text), start)
			got := e.Read(c.metric, start)
			if c.problem == "" && got != (Status{Utilization: c.want, Fresh: true}) {
				t.Errorf("got %+v, want %v", got, c.want)
			}
			if c.problem != "" && (got.Fresh || got.Problem == nil || !strings.Contains(got.Problem.Error(), c.problem)) {
				t.Errorf("got %+v, want a problem with %q", got, c.problem)
			}
		})
	}
}

func TestOverTime(t *testing.T) {
	const quiet, failing = -1, -2
	hot := head(plainField, "TEXT cpu_utilization=0.9")
	var e Endpoint
	for _, step := range []struct {
		second   int
		response *http1.Head
		metric   string
		want     float64
	}{
		{0, nil, "", quiet},
		{1, hot, "", 0.9},
		{2, head(plainField, "TEXT cpu_utilization=NaN"), "", 0.9}, // an absurd report neither counts nor renews the last one
		{4, nil, "", 0.9},
		{5, nil, "", failing},
		{6, hot, "", 0.9},
		{7, head(), "", 0.9}, // not every response has a report
		{10, nil, "", quiet},
		{11, head(), "", failing},
		{14, nil, "", failing},
		{15, nil, "", quiet}, // one response without a report doesn't mark an idle server
		{99, nil, "", quiet},
		{100, hot, "", 0.9},
		{101, head(binaryField, ""), "", 0}, // a protocol buffer leaves out a zero
		{102, hot, "", 0.9},
		{103, nil, memory, quiet}, // a reload has changed the metric
		{104, hot, memory, failing},
		{134, nil, memory, failing}, // a metric that never had a value is probably wrong
		{135, nil, memory, quiet},
	} {
		now := start.Add(time.Duration(step.second) * time.Second)
		if step.response != nil {
			e.Observe(step.response, now)
		}
		s := e.Read(step.metric, now)
		got := s.Utilization
		if s.Problem != nil {
			got = failing
		} else if !s.Fresh {
			got = quiet
		}
		if got != step.want {
			t.Errorf("second %d: got %+v, want %v", step.second, s, step.want)
		}
	}
}

func TestAdviceEndsWithTheFirstValue(t *testing.T) {
	for _, lacking := range []*http1.Head{head(), head(plainField, "TEXT mem_utilization=0.5")} {
		var e Endpoint
		e.Observe(lacking, start)
		if s := e.Read("", start); !strings.Contains(s.Problem.Error(), "load_metric") {
			t.Errorf("no advice before the first value: %v", s.Problem)
		}
		e.Observe(head(plainField, "TEXT cpu_utilization=0.9"), start)
		e.Read("", start)
		later := start.Add(time.Minute)
		e.Observe(lacking, later)
		if s := e.Read("", later); strings.Contains(s.Problem.Error(), "load_metric") {
			t.Errorf("advice after a value: %v", s.Problem)
		}
	}
}

func TestReportAgesFromItsArrival(t *testing.T) {
	var e Endpoint
	e.Observe(head(plainField, "TEXT cpu_utilization=0.9"), start)
	if s := e.Read("", start.Add(Lasts+1)); s.Fresh {
		t.Errorf("an old report counts: %+v", s)
	}
}

func TestObserveDoesNotAllocate(t *testing.T) {
	var e Endpoint
	h := head("server", "x", plainField, "TEXT cpu_utilization=0.9")
	if n := testing.AllocsPerRun(100, func() { e.Observe(h, start) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzReport(f *testing.F) {
	for _, c := range reports {
		for field := range Fields {
			f.Add(uint8(field), c.text[:min(len(c.text), 200)], c.metric)
		}
	}
	f.Fuzz(func(t *testing.T, field uint8, text, metric string) {
		var e Endpoint
		e.Observe(head(Fields[int(field)%len(Fields)], text), start)
		s := e.Read(metric, start)
		if s.Fresh == (s.Problem != nil) || !(s.Utilization >= 0 && s.Utilization <= maxUtilization) {
			t.Fatalf("%+v", s)
		}
		if metric == "" && s.Problem != nil && strings.ContainsAny(s.Problem.Error(), "\x1b\n") {
			t.Fatalf("the message has control characters: %q", s.Problem)
		}
	})
}
