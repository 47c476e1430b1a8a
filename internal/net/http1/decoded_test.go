package http1

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// A decoded head is classified and rejected exactly like its text.
func TestDecodedMatchesParser(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pick := func(of ...string) string { return rapid.SampledFrom(of).Draw(t, "text") }
		method, target := pick("GET", "POST", "PUT", "G T", "G(T"), pick("/", "/a?b", "*", "/a b", "/#")
		fields := [][2]string{{pick("host", "Host", "x"), "a"}}
		for range rapid.IntRange(0, 6).Draw(t, "fields") {
			fields = append(fields, [2]string{pick("a", "a_b", "te", "x-forwarded-port", "content-length", "host"), pick("1", "", "a b")})
		}
		text := method + " " + target + " HTTP/1.1\r\n"
		for _, f := range fields {
			text += f[0] + ": " + f[1] + "\r\n"
		}
		var d Decoded
		var h Head
		for size := range len(text) + 4 {
			lim := Limits{Bytes: size, Fields: 5}
			d.Begin(lim)
			d.Request(method, target)
			for _, f := range fields {
				d.Add(f[0], f[1])
			}
			h.Reset()
			_, want := h.ParseRequest([]byte(text+"\r\n"), lim)
			if got := d.End(); got != want {
				t.Fatalf("%q within %d: %v, want %v", text, size, got, want)
			}
			if g := &d.Head; want == None && (!bytes.Equal(g.Buf, h.Buf) || !slices.Equal(g.Fields, h.Fields) || g.first != h.first || g.Length != h.Length) {
				t.Fatalf("%+v, want %+v", g, h)
			}
		}
	})
}

type fakeStream struct {
	src      io.Reader
	drained  bool
	trailers Decoded
}

func (s *fakeStream) Drained() bool            { return s.drained }
func (s *fakeStream) Trailers() (*Head, Fault) { return &s.trailers.Head, s.trailers.Fault }
func (s *fakeStream) Read(p []byte) (int, error) {
	n, err := s.src.Read(p)
	s.drained = err == io.EOF
	return n, err
}

func TestBodyFromStream(t *testing.T) {
	body := bytes.Repeat([]byte("0123456"), 10_000)
	f := func(src io.Reader, most int64, fields int, want error) {
		t.Helper()
		s := &fakeStream{src: src}
		s.trailers.Begin(Limits{Bytes: 100, Fields: fields})
		for _, name := range []string{"cookie", "x-sum", "x_y", "host"} {
			s.trailers.Add(name, "1")
		}
		rd := NewReader(s)
		var b Body
		b.Request(&Head{Chunked: true}, &rd, lim)
		b.FromStream(s)
		b.Max = most
		got, err := b.NextHere()
		if err != ErrMore {
			t.Fatal(err)
		}
		for err = nil; err == nil; {
			var p []byte
			p, err = b.Next()
			got = append(got, p...)
		}
		last := string(AppendLastChunk(nil, &b.Trailers))
		if err != want || err == io.EOF && (!bytes.Equal(got, body) || last != "0\r\nx-sum: 1\r\n\r\n") {
			t.Errorf("%d bytes, %q, %v; want %v", len(got), last, err, want)
		}
	}
	f(bytes.NewReader(body), 70_000, 4, io.EOF)
	f(iotest.DataErrReader(bytes.NewReader(body)), 0, 4, io.EOF)
	f(bytes.NewReader(body), 69_999, 4, BodyTooLarge)
	f(bytes.NewReader(body), 0, 3, TooManyFields)
	f(iotest.TimeoutReader(bytes.NewReader(body)), 0, 4, iotest.ErrTimeout)
}
