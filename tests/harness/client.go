package harness

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Raw is a client that says exactly the bytes it is told to.
type Raw struct {
	t   testing.TB
	C   net.Conn
	Br  *bufio.Reader
	Got bytes.Buffer // every byte received
}

// Response is one response as it arrived. For one that is cut, err says why and body is what came.
type Response struct {
	Status int
	Line   string
	Fields [][2]string
	Body   []byte
	Closed bool // the body ended with the connection, there was no other framing
	Err    error
}

// ErrHeadless means that the connection ended before a response began.
var ErrHeadless = errors.New("closed without a response")

// Dial connects to a loopback address.
func Dial(t testing.TB, addr string) *Raw {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return NewRaw(t, c)
}

func NewRaw(t testing.TB, c net.Conn) *Raw {
	r := &Raw{t: t, C: c}
	r.Br = bufio.NewReader(io.TeeReader(c, &r.Got))
	t.Cleanup(func() { c.Close() })
	return r
}

// Send writes bytes; a peer that has closed the connection is not a fault.
func (r *Raw) Send(s string) error {
	r.C.SetWriteDeadline(time.Now().Add(10 * time.Second))
	_, err := io.WriteString(r.C, s)
	return err
}

// Read reads the next response within d. head says that it answers a HEAD.
func (r *Raw) Read(d time.Duration, head bool) *Response {
	r.C.SetReadDeadline(time.Now().Add(d))
	return ReadResponse(r.Br, head)
}

// Ask sends a request and reads its response, which must be complete.
func (r *Raw) Ask(request string) *Response {
	r.t.Helper()
	if err := r.Send(request); err != nil {
		r.t.Fatalf("send %.60q: %v", request, err)
	}
	resp := r.Read(10*time.Second, strings.HasPrefix(request, "HEAD "))
	if resp.Err != nil {
		r.t.Fatalf("answer of %.60q: %v (received %q)", request, resp.Err, r.Got.String())
	}
	return resp
}

// ClosedWithin says whether the peer closes the connection within d, sending nothing more.
func (r *Raw) ClosedWithin(d time.Duration) error {
	r.C.SetReadDeadline(time.Now().Add(d))
	b, err := io.ReadAll(r.Br)
	switch {
	case len(b) > 0:
		return fmt.Errorf("%q instead of the end of the connection", b)
	case err == nil, IsReset(err):
		return nil
	}
	return err
}

// Get is the value of the first field of that name, in any case.
func (r *Response) Get(name string) string {
	for _, f := range r.Fields {
		if strings.EqualFold(f[0], name) {
			return f[1]
		}
	}
	return ""
}

// Reason is the first token of Weir-Reason.
func (r *Response) Reason() string {
	token, _, _ := strings.Cut(r.Get("Weir-Reason"), ";")
	return strings.TrimSpace(token)
}

// ReadResponse parses as strictly as readHead does.
func ReadResponse(br *bufio.Reader, head bool) *Response {
	resp := &Response{}
	r := &UpRequest{}
	line, err := r.line(br)
	if err != nil {
		resp.Err = err
		if len(r.Raw) == 0 && (errors.Is(err, io.EOF) || IsReset(err)) {
			resp.Err = ErrHeadless
		}
		return resp
	}
	resp.Line = line
	rest, ok := strings.CutPrefix(line, "HTTP/1.1 ")
	if !ok || len(rest) < 4 || rest[3] != ' ' {
		resp.Err = fmt.Errorf("bad status line %q", line)
		return resp
	}
	if resp.Status, err = strconv.Atoi(rest[:3]); err != nil {
		resp.Err = fmt.Errorf("bad status line %q", line)
		return resp
	}
	if resp.Fields, resp.Err = r.section(br); resp.Err != nil {
		return resp
	}
	if head || resp.Status/100 == 1 || resp.Status == 204 || resp.Status == 304 {
		return resp
	}
	r.Fields = resp.Fields
	switch {
	case r.Get("Transfer-Encoding") != "" && r.Get("Content-Length") != "":
		resp.Err = errors.New("Transfer-Encoding and Content-Length")
	case r.Get("Transfer-Encoding") != "" || r.Get("Content-Length") != "":
		if resp.Err = r.readBody(br); resp.Err == io.EOF {
			resp.Err = io.ErrUnexpectedEOF
		}
		resp.Body = r.Body
		resp.Fields = append(resp.Fields, r.trailer...)
	default:
		resp.Closed = true
		resp.Body, resp.Err = io.ReadAll(br)
	}
	return resp
}

func IsReset(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "reset by peer") || strings.Contains(err.Error(), "broken pipe"))
}

func IsTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

func (r *Raw) SendGet(path string, fields ...string) *Raw {
	r.Send("GET " + path + " HTTP/1.1\r\n" + strings.Join(append(fields, "Host: a.test\r\n\r\n"), "\r\n"))
	return r
}
