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
	"strconv"
	"strings"
	"time"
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
}

// Collector is a receiver of spans.
type Collector struct {
	o         Options
	transport *http.Transport // follows no redirect, which could take the headers elsewhere
}

// NewCollector does no I/O.
func NewCollector(o Options) (*Collector, error) {
	u, err := url.Parse(o.URL)
	if err != nil {
		return nil, errors.New("the collector's URL is invalid")
	}
	t := &http.Transport{TLSClientConfig: o.TLS, Protocols: new(http.Protocols), IdleConnTimeout: time.Minute, TLSHandshakeTimeout: o.Timeout}
	t.Protocols.SetHTTP1(!o.GRPC)
	t.Protocols.SetHTTP2(o.GRPC)
	t.Protocols.SetUnencryptedHTTP2(o.GRPC)
	if !o.GRPC || u.Scheme == "https" { // cleartext HTTP/2 can't pass a proxy
		t.Proxy = http.ProxyFromEnvironment
	}
	header, encoding := http.Header{"User-Agent": {"weir"}}, "Content-Encoding"
	maps.Copy(header, o.Header)
	header.Set("Content-Type", "application/x-protobuf")
	if o.GRPC {
		u, encoding = u.JoinPath("opentelemetry.proto.collector.trace.v1.TraceService/Export"), "Grpc-Encoding"
		header.Set("Content-Type", "application/grpc")
		header.Set("Te", "trailers")
	} else if u.Path == "" || u.Path == "/" {
		u.Path = "/v1/traces"
	}
	if o.Gzip {
		header.Set(encoding, "gzip")
	}
	o.URL, o.Header = u.String(), header
	return &Collector{o, t}, nil
}

// outcome is what became of one call.
type outcome struct {
	err      error
	retry    bool
	after    time.Duration // the wait that the collector asks for
	rejected int           // spans, if the collector accepted the others
}

const (
	maxAnswer  = 64 << 10
	grpcPrefix = 5 // bytes before a message: a compression flag and the length
)

// send makes one call. It judges the answer as the OTLP specification does under "Failures", "Throttling" and "Partial Success".
func (c *Collector) send(ctx context.Context, spans []byte) outcome {
	ctx, cancel := context.WithTimeout(ctx, c.o.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.o.URL, bytes.NewReader(c.body(spans)))
	if err != nil {
		return outcome{err: err}
	}
	req.Header, req.Host = c.o.Header, c.o.Header.Get("Host")
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return outcome{err: err, retry: true}
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch status := resp.StatusCode; {
	case status/100 != 2:
		return outcome{err: explained(fmt.Sprint("the collector answered with status ", status), string(message(answer).get(2))),
			retry: status == 429 || status >= 502 && status <= 504, after: retryAfter(resp.Header.Get("Retry-After"))}
	case strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"):
		return outcome{err: errors.New("the URL serves a web page: use the collector's OTLP port, usually 4318 for HTTP and 4317 for gRPC")}
	case !c.o.GRPC:
		return accepted(answer)
	case err != nil:
		return outcome{err: err, retry: true}
	}
	maps.Copy(resp.Header, resp.Trailer)
	if resp.Header.Get("Grpc-Status") != "0" {
		return grpcFailure(resp.Header)
	}
	if len(answer) <= grpcPrefix {
		return outcome{}
	}
	compressed, answer := answer[0] == 1, answer[grpcPrefix:]
	if compressed {
		z, err := gzip.NewReader(bytes.NewReader(answer))
		if err != nil {
			return outcome{} // the status said that the call succeeded
		}
		answer, _ = io.ReadAll(io.LimitReader(z, maxAnswer))
	}
	return accepted(answer)
}

func (c *Collector) body(spans []byte) []byte {
	body, compressed := exportRequest(c.o.Resource, spans), byte(0)
	if c.o.Gzip {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		_, _ = z.Write(body) // a Buffer never fails
		_ = z.Close()
		body, compressed = b.Bytes(), 1
	}
	if c.o.GRPC {
		body = append(binary.BigEndian.AppendUint32([]byte{compressed}, uint32(len(body))), body...)
	}
	return body
}

// accepted reads an ExportTraceServiceResponse.
func accepted(answer message) outcome {
	partial := answer.get(1)
	if n := partial.getInt(1); n > 0 {
		return outcome{rejected: n, err: explained(fmt.Sprintf("the collector rejected %d spans", n), string(partial.get(2)))}
	}
	return outcome{}
}

func grpcFailure(h http.Header) outcome {
	code := cmp.Or(h.Get("Grpc-Status"), "none")
	text, _ := url.PathUnescape(h.Get("Grpc-Message"))
	o := outcome{err: explained(fmt.Sprintf("the collector answered with gRPC status %.8s", code), text)}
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

func explained(what, why string) error {
	if why == "" {
		return errors.New(what)
	}
	return fmt.Errorf("%s: %.200q", what, why)
}

func retryAfter(value string) time.Duration {
	if date, err := http.ParseTime(value); err == nil {
		return time.Until(date)
	}
	seconds, _ := strconv.ParseUint(value, 10, 31)
	return time.Duration(seconds) * time.Second
}
