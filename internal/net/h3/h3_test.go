package h3

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/qpack"
	"github.com/quic-go/quic-go"

	"weir/internal/net/http1"
)

// openGate admits everybody.
type openGate struct{ conf *tls.Config }

func (openGate) HasRoom(netip.Addr) bool                                { return true }
func (openGate) Admit(netip.Addr) (func(), bool)                        { return func() {}, true }
func (openGate) CountFailedHandshake()                                  {}
func (g openGate) QUICConfig(*tls.ClientHelloInfo) (*tls.Config, error) { return g.conf, nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// describe answers with what it has read of a request.
func describe(s *Stream) {
	var text string
	head, err := s.ReadHead(http1.Limits{Bytes: 1024, Fields: 5}, time.Minute)
	if err == nil {
		var body []byte
		body, err = io.ReadAll(s)
		trailers, fault := s.Trailers()
		text = fmt.Sprintf("%s|%s|%s|%v", head.Buf, body, trailers.Buf, fault.TooLarge())
	}
	if err != nil {
		text = "error: " + err.Error()
	}
	s.Send(nil, []byte(text), nil, true)
}

func listen(t testing.TB) *Listener {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	about := &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}
	der := must(x509.CreateCertificate(rand.Reader, about, about, key.Public(), key))
	conf := &tls.Config{NextProtos: []string{Protocol}, Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	l := must(Listen("127.0.0.1:0"))
	l.Configure(Options{
		Gate:             openGate{conf},
		Handle:           func(c *Conn) { c.Serve(describe) },
		Streams:          2,
		HandshakeTimeout: time.Minute,
		IdleTimeout:      time.Minute,
	})
	var serving sync.WaitGroup
	serving.Go(func() { l.Serve(slog.New(slog.DiscardHandler)) })
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	return l
}

func clientTLS() *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, NextProtos: []string{Protocol}}
}

var patient = &quic.Config{HandshakeIdleTimeout: time.Minute}

func dial(t *testing.T, l *Listener) *quic.Conn {
	c := must(quic.DialAddr(t.Context(), l.Addr().String(), clientTLS(), patient))
	t.Cleanup(func() { c.CloseWithError(codeNoError, "") })
	return c
}

// headers returns a HEADERS frame of "name value" pairs.
func headers(fields ...string) string {
	var section bytes.Buffer
	e := qpack.NewEncoder(&section)
	for _, f := range fields {
		name, value, _ := strings.Cut(f, " ")
		e.WriteField(qpack.HeaderField{Name: name, Value: value})
	}
	return frame(frameHeaders, section.String())
}

func frame(kind uint64, payload string) string {
	return string(appendFrame(nil, kind, []byte(payload)))
}

func request(method string, fields ...string) string {
	return headers(append([]string{":method " + method, ":scheme https", ":authority a", ":path /"}, fields...)...)
}

// outcome reads a stream to its end, and returns the bytes or the error code.
func outcome(r io.Reader) string {
	b, err := io.ReadAll(r)
	if e, ok := errors.AsType[*quic.StreamError](err); ok {
		return fmt.Sprintf("stream %#x", uint64(e.ErrorCode))
	}
	if e, ok := errors.AsType[*quic.ApplicationError](err); ok {
		return fmt.Sprintf("connection %#x", uint64(e.ErrorCode))
	}
	return string(b)
}

func ask(c *quic.Conn, frames string) string {
	s := must(c.OpenStream())
	io.WriteString(s, frames)
	s.Close()
	return outcome(s)
}

func TestRequests(t *testing.T) {
	t.Parallel()
	l := listen(t)
	data, grease := frame(frameData, "abc"), frame(0x21, "x")
	tooLarge := "error: " + http1.HeadTooLarge.Error()
	for name, c := range map[string]struct{ frames, want string }{
		"fields keep their order": {request("GET", "b 1", "a 2"), "Host: a\r\nb: 1\r\na: 2\r\n\r\n||"},
		"cookies are joined":      {request("GET", "cookie a=1", "cookie b=2"), "cookie: a=1; b=2\r\n"},
		"unknown frames":          {grease + request("GET") + grease, "Host: a\r\n\r\n||"},
		"a length":                {request("PUT", "content-length 6") + data + grease + data, "Content-Length: 6\r\n\r\n|abcabc|"},
		"trailers":                {request("PUT") + data + headers("x-sum 1"), "chunked\r\n\r\n|abc|x-sum: 1\r\n\r\n|false"},
		"too many trailers":       {request("PUT") + data + headers(slices.Repeat([]string{"a 1"}, 6)...), "|true"},
		"too many fields":         {request("GET", slices.Repeat([]string{"a 1"}, 5)...), "error: " + http1.TooManyFields.Error()},
		"a large frame":           {frame(frameHeaders, strings.Repeat("x", 1025)), tooLarge},
		"a large decoded head":    {request("GET", "a "+strings.Repeat("0", 1100)), tooLarge},
		"no head":                 {"", "stream 0x10d"},
		"upper case":              {request("GET", "A 1"), "stream 0x10e"},
		"a line break":            {request("GET", "a 1\r\nb: 2"), "stream 0x10e"},
		"transfer-encoding":       {request("PUT", "transfer-encoding chunked"), "stream 0x10e"},
		"extended CONNECT":        {request("CONNECT", ":protocol websocket"), "stream 0x10e"},
		"a short body":            {request("PUT", "content-length 4") + data, "stream 0x10e"},
		"a long body":             {request("PUT", "content-length 2") + data, "stream 0x10e"},
		"a body of length 0":      {request("GET", "content-length 0") + data, "stream 0x10e"},
		"data first":              {data, "connection 0x105"},
		"data after trailers":     {request("PUT") + data + headers("a 1") + data, "connection 0x105"},
		"settings":                {request("PUT") + frame(frameSettings, ""), "connection 0x105"},
		"half a frame":            {request("PUT") + data[:3], "connection 0x106"},
		"the dynamic table":       {frame(frameHeaders, "\x01\x00\x80"), "connection 0x200"},
	} {
		if got := ask(dial(t, l), c.frames); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUnidirectionalStreams(t *testing.T) {
	t.Parallel()
	l := listen(t)
	settings := "\x00" + frame(frameSettings, "")
	for sent, want := range map[string]quic.ApplicationErrorCode{
		settings:                         codeClosedCritical,
		settings + frame(frameData, ""):  codeFrameUnexpected,
		"\x00" + frame(frameGoAway, "0"): codeMissingSettings,
		"\x01":                           codeStreamCreation,
		"\x02":                           codeClosedCritical,
	} {
		c := dial(t, l)
		s := must(c.OpenUniStream())
		io.WriteString(s, sent)
		s.Close()
		<-c.Context().Done()
		if e, ok := errors.AsType[*quic.ApplicationError](context.Cause(c.Context())); !ok || e.ErrorCode != want {
			t.Errorf("%q: %v, want %#x", sent, context.Cause(c.Context()), want)
		}
	}
}

func TestStopAnswersEarlierRequestsAndRejectsLaterOnes(t *testing.T) {
	t.Parallel()
	l := listen(t)
	c := dial(t, l)
	early := must(c.OpenStream())
	io.WriteString(early, request("PUT", "content-length 2"))
	ask(c, request("GET")) // streams are accepted in order
	l.Stop()

	want := "\x00" + frame(frameSettings, "") + frame(frameGoAway, "\xff\xff\xff\xff\xff\xff\xff\xfc") + frame(frameGoAway, "\x08")
	got := make([]byte, len(want))
	if io.ReadFull(must(c.AcceptUniStream(t.Context())), got); string(got) != want {
		t.Errorf("the control stream has %q", got)
	}
	late := must(c.OpenStreamSync(t.Context()))
	io.WriteString(late, request("GET"))
	if got := outcome(late); got != "stream 0x10b" {
		t.Errorf("after GOAWAY: %q", got)
	}
	_, err := quic.DialAddr(t.Context(), l.Addr().String(), clientTLS(), patient)
	if e, ok := errors.AsType[*quic.TransportError](err); !ok || e.ErrorCode != quic.ConnectionRefused {
		t.Errorf("a new connection: %v", err)
	}
	if !l.Resume() || !strings.Contains(ask(dial(t, l), request("GET")), "GET /") {
		t.Error("a listener that still drains can't be resumed")
	}
	io.WriteString(early, frame(frameData, "ok"))
	early.Close()
	if got := outcome(early); !strings.Contains(got, "|ok|") {
		t.Errorf("before GOAWAY: %q", got)
	}
}

func TestManyOpenHandshakesBringRetries(t *testing.T) {
	t.Parallel()
	l := listen(t)
	stalled, release := make(chan struct{}), make(chan struct{})
	conf := clientTLS()
	conf.VerifyConnection = func(tls.ConnectionState) error {
		stalled <- struct{}{}
		<-release
		return errors.New("given up")
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(release)
	for range maxUnproven {
		clients.Go(func() { quic.DialAddr(t.Context(), l.Addr().String(), conf, patient) })
		<-stalled
	}
	if n := l.Stats().Retries; n != 0 {
		t.Errorf("%d retries below the limit", n)
	}
	if got := ask(dial(t, l), request("GET")); !strings.Contains(got, "GET /") || l.Stats().Retries == 0 {
		t.Errorf("%q after %d retries", got, l.Stats().Retries)
	}
}

func TestBufferWarningGoesToTheLog(t *testing.T) {
	var logged bytes.Buffer
	logSmallBuffers(slog.New(slog.NewTextHandler(&logged, nil)), func() {
		log.Print("too small (got: 416 kiB). See https://github.com/quic-go/quic-go/wiki/UDP-Buffer-Sizes for details.")
	})
	if got := logged.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `detail="too small (got: 416 kiB)"`) {
		t.Errorf("logged %q", got)
	}
}
