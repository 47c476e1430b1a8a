// Package otlp exports spans by the OpenTelemetry Protocol, over HTTP or gRPC.
//
// [Spans] encodes them straight into protobuf. An [Exporter] queues them in bounded memory and sends them in the background, so a
// collector never delays a request. The field numbers are those of opentelemetry-proto 1.x; tests decode with the official types.
package otlp

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Kind is a span's role in a call.
type Kind uint8

// The kinds.
const (
	Internal Kind = 1 + iota
	Server
	Client
)

// Span is a span without its attributes.
type Span struct {
	Trace        [16]byte
	ID, Parent   [8]byte // a root has no Parent
	RemoteParent bool
	Flags        byte   // of traceparent
	State        string // tracestate
	Name         string
	Kind         Kind
	Start, End   time.Time
	Failed       bool
	Error        string // describes a failure
}

// maxText is the length in bytes at which names and values are cut.
const maxText = 2048

// Spans encodes spans: call Begin, add the attributes, and call End. It copies all strings. The zero value is ready.
type Spans struct {
	buf   message // repeated ScopeSpans.spans
	open  int
	count int
}

// Reset empties s and keeps its memory.
func (s *Spans) Reset() { s.buf, s.count = s.buf[:0], 0 }

// Begin starts a span.
func (s *Spans) Begin(span *Span) {
	const knowsRemote, isRemote, statusError = 0x100, 0x200, 2
	m := &s.buf
	s.open = m.begin(2)
	m.bytes(1, span.Trace[:])
	m.bytes(2, span.ID[:])
	if len(span.State) <= maxText { // a cut list would be invalid
		m.text(3, span.State)
	}
	if span.Parent != [8]byte{} {
		m.bytes(4, span.Parent[:])
	}
	m.text(5, span.Name)
	m.varint(6, uint64(span.Kind))
	m.fixed64(7, uint64(span.Start.UnixNano()))
	m.fixed64(8, uint64(span.End.UnixNano()))
	if span.Failed {
		status := m.begin(15)
		m.text(2, span.Error)
		m.varint(3, statusError)
		m.end(status)
	}
	flags := uint32(span.Flags) | knowsRemote
	if span.RemoteParent {
		flags |= isRemote
	}
	*m = protowire.AppendFixed32(protowire.AppendTag(*m, 16, protowire.Fixed32Type), flags)
}

// End completes the span.
func (s *Spans) End() {
	s.buf.end(s.open)
	s.count++
}

const spanAttributes = 9

// Text adds an attribute, unless value is empty.
func (s *Spans) Text(key, value string) {
	if value != "" {
		s.buf.attribute(spanAttributes, key, func() { s.buf.text(1, value) })
	}
}

// Int adds an attribute.
func (s *Spans) Int(key string, value int64) {
	s.buf.attribute(spanAttributes, key, func() { s.buf.varint(3, uint64(value)) })
}

// Millis adds a duration in milliseconds, unless it is 0.
func (s *Spans) Millis(key string, d time.Duration) {
	if d != 0 {
		s.buf.attribute(spanAttributes, key, func() { s.buf.fixed64(4, math.Float64bits(float64(d)/1e6)) })
	}
}

// exportRequest wraps encoded spans in an ExportTraceServiceRequest.
func exportRequest(resource map[string]string, spans []byte) []byte {
	m := make(message, 0, len(spans)+512)
	resourceSpans := m.begin(1)
	attributes := m.begin(1)
	for key, value := range resource {
		m.attribute(1, key, func() { m.text(1, value) })
	}
	m.end(attributes)
	scopeSpans := m.begin(2)
	scope := m.begin(1)
	m.text(1, "weir")
	m.end(scope)
	m = append(m, spans...)
	m.end(scopeSpans)
	m.end(resourceSpans)
	return m
}

// message is an encoded protobuf message.
type message []byte

// begin starts a nested message, and returns its position for end.
func (m *message) begin(field protowire.Number) int {
	*m = append(protowire.AppendTag(*m, field, protowire.BytesType), 0)
	return len(*m)
}

func (m *message) end(start int) {
	if n := len(*m) - start; n < 0x80 {
		(*m)[start-1] = byte(n)
		return
	}
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(*m)-start))
	(*m)[start-1] = length[0]
	*m = slices.Insert(*m, start, length[1:n]...)
}

// attribute appends a KeyValue. value appends the field of its AnyValue.
func (m *message) attribute(field protowire.Number, key string, value func()) {
	pair := m.begin(field)
	m.text(1, key)
	anyValue := m.begin(2)
	value()
	m.end(anyValue)
	m.end(pair)
}

// text repairs invalid UTF-8, for which a collector may refuse the whole batch.
func (m *message) text(field protowire.Number, s string) {
	if s != "" {
		if s = s[:min(len(s), maxText)]; !utf8.ValidString(s) {
			s = strings.ToValidUTF8(s, "\uFFFD")
		}
		*m = protowire.AppendString(protowire.AppendTag(*m, field, protowire.BytesType), s)
	}
}

func (m *message) bytes(field protowire.Number, b []byte) {
	*m = protowire.AppendBytes(protowire.AppendTag(*m, field, protowire.BytesType), b)
}

func (m *message) varint(field protowire.Number, v uint64) {
	*m = protowire.AppendVarint(protowire.AppendTag(*m, field, protowire.VarintType), v)
}

func (m *message) fixed64(field protowire.Number, v uint64) {
	*m = protowire.AppendFixed64(protowire.AppendTag(*m, field, protowire.Fixed64Type), v)
}

// next returns the content of the first field of that number, and the fields after it. Both are nil if there is none.
func (m message) next(field protowire.Number) (content, rest message) {
	for {
		number, typ, size := protowire.ConsumeField(m)
		if size < 0 {
			return nil, nil
		}
		_, _, tag := protowire.ConsumeTag(m)
		if content, m = m[tag:size], m[size:]; number == field {
			if typ == protowire.BytesType {
				content, _ = protowire.ConsumeBytes(content)
			}
			return content, m
		}
	}
}

func (m message) get(field protowire.Number) message {
	content, _ := m.next(field)
	return content
}

func (m message) getInt(field protowire.Number) int {
	v, _ := protowire.ConsumeVarint(m.get(field))
	return int(min(v, math.MaxInt32))
}
