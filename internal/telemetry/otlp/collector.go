package otlp

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"weir/internal/base/printable"
	"weir/internal/remote/outbound"
)

// Options say how to reach a collector.
type Options struct {
	URL      string // http or https; over HTTP, an empty path means /v1/traces
	GRPC     bool
	Gzip     bool
	Header   http.Header
	TLS      *tls.Config
	Timeout  time.Duration     // of one call
	Resource map[string]string // attributes of the gateway, such as service.name

	ExactPath bool // an empty path is used as it is
}

// tracesPath is where OTLP over HTTP takes spans by default.
const tracesPath = "/v1/traces"

// Collector is a receiver of spans.
type Collector struct {
	o      Options
	header http.Header // the protocol's own
	poster *outbound.Poster
}

// NewCollector does no I/O.
func NewCollector(o Options) (*Collector, error) {
	u, err := url.Parse(o.URL)
	if err != nil {
		return nil, errors.New("the collector's URL is invalid")
	}
	header := http.Header{"Content-Type": {"application/x-protobuf"}}
	encoding := "Content-Encoding"
	if o.GRPC {
		u = u.JoinPath("opentelemetry.proto.collector.trace.v1.TraceService/Export")
		encoding = "Grpc-Encoding"
		header.Set("Content-Type", "application/grpc")
		header.Set("Te", "trailers")
	} else if !o.ExactPath && (u.Path == "" || u.Path == "/") {
		u.Path = tracesPath
	}
	if o.Gzip {
		header.Set(encoding, "gzip")
	}
	o.URL = u.String()
	o.Header = o.Header.Clone()
	maps.DeleteFunc(o.Header, func(name string, _ []string) bool { return header.Get(name) != "" })

	poster := outbound.NewPoster(outbound.PostOptions{URL: o.URL, Header: o.Header, TLS: o.TLS, Timeout: o.Timeout})
	t := poster.Transport
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(!o.GRPC)
	t.Protocols.SetHTTP2(o.GRPC)
	t.Protocols.SetUnencryptedHTTP2(o.GRPC)
	if o.GRPC && u.Scheme != "https" {
		t.Proxy = nil // cleartext HTTP/2 can't pass a proxy
	}
	return &Collector{o: o, header: header, poster: poster}, nil
}

// outcome is what became of one call.
type outcome struct {
	err      error
	retry    bool
	after    time.Duration // the wait that the collector asks for
	rejected int           // spans, if the collector accepted the others
}

const (
	maxResponse = 64 << 10
	grpcPrefix  = 5 // bytes before a message: a compression flag and the length
)

// send makes one call. It judges the response as the OTLP specification does under "Failures", "Throttling" and "Partial Success".
func (c *Collector) send(ctx context.Context, spans []byte) outcome {
	resp, err := c.poster.Post(ctx, c.header, c.body(spans))
	switch {
	case err != nil:
		return outcome{err: err, retry: true}
	case resp.Status == http.StatusNotFound && !c.o.GRPC:
		return outcome{err: c.notFound(resp)}
	case !resp.OK():
		return outcome{
			err:   c.explained(fmt.Sprint("the collector returned status ", resp.Status), reason(resp)),
			retry: resp.Status == 429 || resp.Status >= 502 && resp.Status <= 504,
			after: resp.RetryAfter,
		}
	case strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"):
		return outcome{err: errors.New("the URL serves a web page: use the collector's OTLP port, usually 4318 for HTTP and 4317 for gRPC")}
	case !c.o.GRPC:
		return c.accepted(resp.Body)
	case resp.BodyErr != nil:
		return outcome{err: resp.BodyErr, retry: true}
	case resp.Header.Get("Grpc-Status") != "0":
		return c.grpcFailure(resp.Header)
	case len(resp.Body) <= grpcPrefix:
		return outcome{}
	}
	body := resp.Body[grpcPrefix:]
	if compressed := resp.Body[0] == 1; compressed {
		z, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			return outcome{} // the status said that the call succeeded
		}
		body, _ = io.ReadAll(io.LimitReader(z, maxResponse))
	}
	return c.accepted(body)
}

// notFound explains a 404, which usually means that the URL's path is incomplete.
func (c *Collector) notFound(resp outbound.Response) error {
	err := c.explained("the collector returned status 404", reason(resp))
	if strings.HasSuffix(c.o.URL, tracesPath) {
		return fmt.Errorf("%w; check that this is the collector's OTLP port (usually 4318) and that it accepts traces", err)
	}
	return fmt.Errorf("%w; the URL path is used as written, and most collectors expect it to end in %s", err, tracesPath)
}

// reason returns why a call failed. A collector sends a Status message, but a proxy before it sends text.
func reason(resp outbound.Response) string {
	isText := len(resp.Body) > 0 && resp.Body[0] >= ' ' && utf8.Valid(resp.Body) // a Status begins with a small tag
	if isText {
		return string(resp.Body)
	}
	return string(message(resp.Body).get(2))
}

func (c *Collector) body(spans []byte) []byte {
	body := exportRequest(c.o.Resource, spans)
	var compressed byte
	if c.o.Gzip {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, _ = z.Write(body) // a Buffer never fails
		_ = z.Close()
		body = b.Bytes()
		compressed = 1
	}
	if c.o.GRPC {
		body = append(binary.BigEndian.AppendUint32([]byte{compressed}, uint32(len(body))), body...)
	}
	return body
}

// accepted reads an ExportTraceServiceResponse.
func (c *Collector) accepted(response message) outcome {
	partial := response.get(1)
	if n := partial.getInt(1); n > 0 {
		return outcome{rejected: n, err: c.explained("the collector rejected "+printable.Count(n, "span"), string(partial.get(2)))}
	}
	return outcome{}
}

func (c *Collector) grpcFailure(h http.Header) outcome {
	code := cmp.Or(h.Get("Grpc-Status"), "none")
	text, _ := url.PathUnescape(h.Get("Grpc-Message"))
	o := outcome{err: c.explained(fmt.Sprintf("the collector returned gRPC status %.8s", code), text)}
	status, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(h.Get("Grpc-Status-Details-Bin"), "="))
	for detail, rest := message(status).next(3); detail != nil; detail, rest = rest.next(3) {
		if bytes.HasSuffix(detail.get(1), []byte("/google.rpc.RetryInfo")) {
			delay := detail.get(2).get(1)
			o.after = time.Duration(delay.getInt(1))*time.Second + time.Duration(delay.getInt(2))
			o.retry = code == "8" // resource exhausted, but not for good
		}
	}
	switch code {
	case "1", "4", "10", "11", "14", "15": // cancelled, deadline exceeded, aborted, out of range, unavailable, data loss
		o.retry = true
	}
	return o
}

func (c *Collector) explained(what, why string) error {
	if why == "" {
		return errors.New(what)
	}
	return fmt.Errorf("%s: %q", what, c.poster.Excerpt(why))
}
