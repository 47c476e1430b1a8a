package otlp

import (
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	service "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ours encodes a span with every field, and official builds the same with OpenTelemetry's types.
func ours(s *Spans, text string, n int64) *Spans {
	s.Begin(&Span{Trace: [16]byte{1}, ID: [8]byte{2}, Parent: [8]byte{3}, RemoteParent: true, Flags: 1, State: "a=b", Name: text, Kind: Client,
		Start: time.Unix(0, 5), End: time.Unix(0, 6), Failed: true, Error: "why"})
	s.Text("text", text)
	s.Int("int", n)
	s.Millis("ms", 1500*time.Microsecond)
	s.End()
	return s
}

func official(text string, n int64) *trace.Span {
	return &trace.Span{TraceId: []byte{1, 15: 0}, SpanId: []byte{2, 7: 0}, ParentSpanId: []byte{3, 7: 0}, TraceState: "a=b", Name: text,
		Flags: uint32(1 | trace.SpanFlags_SPAN_FLAGS_CONTEXT_HAS_IS_REMOTE_MASK | trace.SpanFlags_SPAN_FLAGS_CONTEXT_IS_REMOTE_MASK),
		Kind:  trace.Span_SPAN_KIND_CLIENT, StartTimeUnixNano: 5, EndTimeUnixNano: 6, Status: &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: "why"},
		Attributes: []*common.KeyValue{
			{Key: "text", Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: text}}},
			{Key: "int", Value: &common.AnyValue{Value: &common.AnyValue_IntValue{IntValue: n}}},
			{Key: "ms", Value: &common.AnyValue{Value: &common.AnyValue_DoubleValue{DoubleValue: 1.5}}}}}
}

func TestEqualsOfficialMessages(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Spans
		scope := &trace.ScopeSpans{Scope: &common.InstrumentationScope{Name: "weir"}}
		for range rapid.IntRange(1, 12).Draw(t, "spans") {
			text := strings.Repeat("é"+string(rapid.SliceOf(rapid.Byte()).Draw(t, "text")), rapid.IntRange(1, 500).Draw(t, "times"))
			n := rapid.Int64().Draw(t, "n")
			ours(&s, text, n)
			scope.Spans = append(scope.Spans, official(strings.ToValidUTF8(text[:min(len(text), maxText)], "\uFFFD"), n))
		}
		got, want := new(service.ExportTraceServiceRequest), &service.ExportTraceServiceRequest{ResourceSpans: []*trace.ResourceSpans{
			{Resource: &resource.Resource{Attributes: official("x", 0).Attributes[:1]}, ScopeSpans: []*trace.ScopeSpans{scope}}}}
		if err := proto.Unmarshal(exportRequest(map[string]string{"text": "x"}, s.buf), got); err != nil || !proto.Equal(got, want) {
			t.Fatalf("%v\ngot  %v\nwant %v", err, got, want)
		}
	})
}

func BenchmarkSpan(b *testing.B) {
	b.Run("ours", func(b *testing.B) {
		var s Spans
		for b.Loop() {
			ours(&s, "GET /orders/:id", 200).Reset()
		}
	})
	b.Run("official", func(b *testing.B) {
		var buf []byte
		for b.Loop() {
			buf = must(proto.MarshalOptions{}.MarshalAppend(buf[:0], official("GET /orders/:id", 200)))
		}
	})
}

// inMemory is a collector without sockets, so that tests can use fake time.
type inMemory http.HandlerFunc

func (h inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), r.Context().Err()
}

// collector returns one that h plays, or that refuses connections if h is nil.
func collector(o Options, h inMemory) *Collector {
	o.URL, o.Timeout = "http://127.0.0.1", 10*time.Second
	c := must(NewCollector(o))
	c.poster.Transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") }
	if h != nil {
		c.poster.Transport.RegisterProtocol("http", h)
	}
	return c
}

func answer(code int, body []byte, fields ...string) inMemory {
	return func(w http.ResponseWriter, _ *http.Request) {
		for ; len(fields) > 0; fields = fields[2:] {
			w.Header().Set(fields[0], fields[1])
		}
		w.WriteHeader(code)
		w.Write(body)
	}
}

// exporter returns one in which three spans wait.
func exporter(t *testing.T, c *Collector) *Exporter {
	e := NewExporter(slog.New(slog.DiscardHandler))
	t.Cleanup(func() { e.Close(t.Context()) })
	e.Use(c)
	for range 3 {
		e.Export(ours(new(Spans), "x", 1))
	}
	return e
}

func TestAnswers(t *testing.T) {
	f := func(grpc bool, first inMemory, retryAfter time.Duration, dropped uint64) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var calls []time.Time
			e := exporter(t, collector(Options{GRPC: grpc}, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Grpc-Status", "0")
				if calls = append(calls, time.Now()); len(calls) == 1 {
					first(w, r)
				}
			}))
			time.Sleep(time.Minute)
			s := e.Stats()[0]
			waited := calls[len(calls)-1].Sub(calls[0]).Round(time.Second)
			if waited != retryAfter || s.Dropped != dropped || s.Pending != 0 || (s.Error != "") != (dropped > 0) || s.LastSuccess.IsZero() != (dropped == 3) {
				t.Errorf("retried after %v, want %v; want %d dropped: %+v", waited, retryAfter, dropped, s)
			}
		})
	}
	partial := must(proto.Marshal(&service.ExportTraceServiceResponse{PartialSuccess: &service.ExportTracePartialSuccess{RejectedSpans: 2}}))
	f(false, answer(200, nil), 0, 0)
	f(false, answer(200, partial), 0, 2)
	f(false, answer(200, nil, "Content-Type", "text/html"), 0, 3)
	f(false, answer(429, nil, "Retry-After", "30"), 30*time.Second, 0)
	f(false, answer(503, nil, "Retry-After", "Sat, 01 Jan 2000 00:00:21 GMT"), 20*time.Second, 0)
	f(false, answer(502, nil), time.Second, 0)
	f(false, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, 11*time.Second, 0)
	for _, code := range []int{307, 400, 401, 500} {
		f(false, answer(code, []byte("\x12\xff")), 0, 3)
	}

	retryInfo := base64.RawStdEncoding.EncodeToString(must(proto.Marshal(&status.Status{Code: 8, Details: []*anypb.Any{
		must(anypb.New(new(errdetails.Help))), must(anypb.New(&errdetails.RetryInfo{RetryDelay: durationpb.New(7 * time.Second)}))}})))
	f(true, answer(200, append([]byte{4: byte(len(partial))}, partial...)), 0, 2)
	f(true, answer(200, nil, http.TrailerPrefix+"Grpc-Status", "14"), time.Second, 0)
	f(true, answer(200, nil, "Grpc-Status", "8", "Grpc-Status-Details-Bin", retryInfo), 7*time.Second, 0)
	for _, code := range []string{"", "3", "8", "16"} {
		f(true, answer(200, nil, "Grpc-Status", code), 0, 3)
	}
}

func TestRefusalHasItsReason(t *testing.T) {
	for _, body := range [][]byte{[]byte("no such tenant\n"), must(proto.Marshal(&status.Status{Code: 3, Message: "no such tenant"}))} {
		if o := collector(Options{}, answer(403, body)).send(t.Context(), nil); !strings.Contains(o.err.Error(), `"no such tenant"`) {
			t.Error(o.err)
		}
	}
}

func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, big := exporter(t, collector(Options{}, nil)), ours(new(Spans), strings.Repeat("x", maxText), 1)
		time.Sleep(maxAge + 2*maxBackoff)
		if s := e.Stats()[0]; s.Dropped != 3 || s.Error == "" {
			t.Errorf("old spans are kept: %+v", s)
		}
		room := queueBytes / len(big.buf)
		for range room + 7 {
			e.Export(big)
		}
		time.Sleep(time.Minute)
		if s := e.Stats()[0]; s.Dropped != 10 || s.Pending != int64(room) || s.Lag != time.Minute {
			t.Errorf("full: %+v", s)
		}
		e.Use(collector(Options{}, answer(200, nil)))
		time.Sleep(maxBackoff)
		if s := e.Stats()[0]; s.Dropped != 10 || s.Pending != 0 || s.Error != "" {
			t.Errorf("recovered: %+v", s)
		}
	})
}

func TestFullQueueIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		e, big := NewExporter(slog.New(slog.NewTextHandler(&log, nil))), ours(new(Spans), strings.Repeat("x", maxText), 1)
		for range queueBytes/len(big.buf) + 1 {
			e.Export(big)
		}
		e.Use(collector(Options{}, answer(200, nil)))
		if e.Close(t.Context()); !strings.Contains(log.String(), "cannot keep up") {
			t.Errorf("the log has %q", log.String())
		}
	})
}

func TestClose(t *testing.T) {
	f := func(h inMemory, took time.Duration, left int64) {
		synctest.Test(t, func(t *testing.T) {
			e, start := exporter(t, collector(Options{Gzip: true}, h)), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if e.Close(ctx); time.Since(start) != took || e.Stats()[0].Pending != left {
				t.Errorf("after %v: %+v", time.Since(start), e.Stats())
			}
		})
	}
	f(nil, 0, 3)
	f(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, time.Second, 3)
	f(func(_ http.ResponseWriter, r *http.Request) {
		var got service.ExportTraceServiceRequest
		if err := proto.Unmarshal(must(io.ReadAll(must(gzip.NewReader(r.Body)))), &got); err != nil || len(got.ResourceSpans[0].ScopeSpans[0].Spans) != 3 {
			t.Error(err, &got)
		}
	}, 0, 0)
}
