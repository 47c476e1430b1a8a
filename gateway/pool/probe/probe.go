// Package probe runs active health checks, by HTTP or by gRPC. Each probe opens a connection of its own: on one that is shared with
// requests, it would measure their queue instead of the endpoint.
package probe

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"weir/balancer"
	"weir/gateway/pool/upstream"
	"weir/internal/config"
	"weir/internal/net/grpc"
	"weir/internal/net/http1"
	"weir/internal/net/socket"
)

// Check is a pool's health check. It is immutable.
type Check struct {
	pool   *config.Pool
	dial   *upstream.Dial
	expect []config.StatusRange

	method    string
	target    string
	badTarget error       // why the path is no URL, which fails each probe
	fields    [][2]string // names and values
	body      []byte      // nil without gRPC
}

// New compiles the health check of a pool. Probes connect by dial, as its requests do, unless they have their own scheme.
func New(pool *config.Pool, dial *upstream.Dial) (*Check, error) {
	expect, err := config.ParseStatuses(pool.Health.Active.Expect)
	if err != nil {
		return nil, fmt.Errorf("health.active.expect: %w", err)
	}
	active := &pool.Health.Active
	if active.Scheme == "http" {
		dial = dial.Plain()
	} else if active.Port != 0 && active.GRPC == nil { // A management port often has no HTTP/2.
		dial = dial.AllowingHTTP1()
	}
	c := &Check{pool: pool, dial: dial.ForProbes(), expect: expect, method: http.MethodGet, fields: fieldsOf(active)}
	if active.GRPC != nil {
		c.method = http.MethodPost
		c.target = "/grpc.health.v1.Health/Check"
		c.body = healthRequest(active.GRPC.Service)
	} else if u, err := url.Parse("http://endpoint" + active.Path); err != nil {
		c.badTarget = err
	} else {
		c.target = u.RequestURI()
	}
	return c, nil
}

// fieldsOf returns the headers of a probe, except Host.
func fieldsOf(active *config.ActiveHealth) (fields [][2]string) {
	header := http.Header{}
	for _, h := range active.Headers {
		header.Add(h.Name, strings.Trim(strings.ReplaceAll(h.Value, "$${", "${"), " \t"))
	}
	if header["User-Agent"] == nil {
		header.Set("User-Agent", "weir-health")
	} else if header.Get("User-Agent") == "" {
		header.Del("User-Agent")
	}
	if active.GRPC != nil {
		header.Set("Content-Type", "application/grpc")
		header.Del("Te") // The stream adds its own.
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		for _, value := range header[name] {
			fields = append(fields, [2]string{name, value})
		}
	}
	return fields
}

// Run probes an endpoint once, and returns why it is unhealthy. name is its host and port as configured; address is where to connect.
func (c *Check) Run(ctx context.Context, name, address string) error {
	if c.badTarget != nil {
		return c.badTarget
	}
	active := &c.pool.Health.Active
	name = withPort(name, active.Port)
	conn, err := c.dial.Open(ctx, name, withPort(address, active.Port))
	if err != nil {
		return c.explain(ctx, err)
	}
	defer conn.Release(false)
	stop := context.AfterFunc(ctx, conn.Abort)
	defer stop()
	head, err := c.exchange(conn, cmp.Or(active.Host, socket.Authority(name)))
	if err != nil {
		return c.explain(ctx, err)
	}
	if err := c.judge(ctx, head, &conn.Body); err != nil {
		return balancer.RejectedProbe{Err: err}
	}
	return nil
}

// exchange sends the request, and returns the head of the final response.
func (c *Check) exchange(conn *upstream.Conn, host string) (*http1.Head, error) {
	request := &http1.Head{Buf: make([]byte, 0, 256), Fields: make([]http1.Field, 0, len(c.fields)+2)}
	request.EndTarget(append(request.BeginRequest(c.method), c.target...), host)
	for _, f := range c.fields {
		request.Add(f[0], f[1])
	}
	if !conn.HTTP2() {
		request.Add("Connection", "close")
	}
	if c.body != nil {
		request.Length = int64(len(c.body))
	}
	sendErr := conn.Send(request, c.body, nil, true) // A server may answer and close without reading.
	for {
		head, err := conn.ReadHead()
		if _, isMalformed := errors.AsType[http1.Fault](err); isMalformed && !conn.HTTP2() {
			return readSloppyHead(conn)
		}
		if err != nil {
			return nil, cmp.Or(sendErr, err)
		}
		if head.Status >= http.StatusOK || head.Status == http.StatusSwitchingProtocols {
			return head, nil
		}
	}
}

// readSloppyHead reads the status of a response that weir wouldn't forward, and leaves the body unread. A health port is often
// served by a script, which may end its lines with a bare line feed.
func readSloppyHead(conn *upstream.Conn) (*http1.Head, error) {
	text := io.MultiReader(bytes.NewReader(conn.Buffered()), io.LimitReader(&conn.Conn, maxDrained))
	response, err := http.ReadResponse(bufio.NewReader(text), nil) //nolint:bodyclose // Release closes the connection.
	if err != nil {
		return nil, err
	}
	conn.SkipBody()
	return &http1.Head{Status: response.StatusCode}, nil
}

// explain returns the error of a probe that got no response.
func (c *Check) explain(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case c.mayNeedScheme(err):
		return fmt.Errorf("if port %d serves plain HTTP/1, set `scheme: http` in health.active: %w", c.pool.Health.Active.Port, err)
	}
	return err
}

// mayNeedScheme reports whether a probe's error suggests that its own port doesn't speak the pool's protocol.
func (c *Check) mayNeedScheme(err error) bool {
	active := &c.pool.Health.Active
	if active.Port == 0 || active.GRPC != nil || active.Scheme == "http" {
		return false
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	_, isNotTLS := errors.AsType[tls.RecordHeaderError](err)
	return isNotTLS || c.pool.Protocol == "h2c"
}

// withPort replaces the port of an address, unless port is 0.
func withPort(address string, port int) string {
	host, _, err := net.SplitHostPort(address)
	if port == 0 || err != nil {
		return address
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// maxDrained is how much of a body is read, so that the endpoint doesn't see a reset.
const maxDrained = 64 << 10

// judge returns why a probe's response is not a good one.
func (c *Check) judge(ctx context.Context, head *http1.Head, body *http1.Body) error {
	if call := c.pool.Health.Active.GRPC; call != nil {
		return judgeGRPC(ctx, head, body, call.Service)
	}
	status := head.Status
	for body.Read() < maxDrained {
		if _, err := body.Next(); err != nil { // Only the status counts.
			break
		}
	}
	for _, r := range c.expect {
		if r.From <= status && status <= r.To {
			return nil
		}
	}
	return fmt.Errorf("status %d", status)
}

// The two messages of grpc.health.v1 are coded by hand: HealthCheckRequest{string service = 1} and
// HealthCheckResponse{ServingStatus status = 1}.
const (
	prefixLen   = 5       // of a gRPC message: the compression flag and the length
	maxResponse = 1 << 10 // bytes; the usual message has two
	fieldString = 1<<3 | 2
	fieldVarint = 1 << 3
	serving     = 1
)

var servingNames = [...]string{"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"}

// judgeGRPC reads the health service's response, and returns an error unless it says SERVING.
func judgeGRPC(ctx context.Context, head *http1.Head, body *http1.Body, service string) error {
	if head.Status != http.StatusOK || !grpc.IsType(valueOf(head, "content-type")) {
		return fmt.Errorf("status %d: not a gRPC response", head.Status)
	}
	code, text := valueOf(head, "grpc-status"), valueOf(head, "grpc-message") // set in a trailers-only response
	message, err := readMessage(body)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if code == "" {
		code, text = valueOf(&body.Trailers, "grpc-status"), valueOf(&body.Trailers, "grpc-message")
	}
	switch c := grpc.ParseCode(code); c {
	case grpc.OK:
	case grpc.Unimplemented:
		return errors.New("the endpoint does not implement grpc.health.v1.Health: register that service, or use a path for the health check")
	case grpc.NotFound:
		return fmt.Errorf("the endpoint's health service does not recognize the service %q", service)
	default:
		text, err := url.PathUnescape(text)
		if err != nil || len(text) > 200 {
			text = "no message"
		}
		return fmt.Errorf("grpc status %d: %q", c.Number(), text)
	}
	status, ok := parseHealthResponse(message)
	switch {
	case !ok:
		return errors.New("the health service's response is malformed")
	case status != serving && status < uint64(len(servingNames)):
		return errors.New(servingNames[status])
	case status != serving:
		return fmt.Errorf("serving status %d", status)
	}
	return nil
}

// valueOf returns a copy of a field's first value, or "".
func valueOf(head *http1.Head, name string) string {
	value, _ := head.Lookup(name)
	return string(value)
}

// readMessage reads a body to its end, or until it has maxResponse bytes.
func readMessage(body *http1.Body) (message []byte, err error) {
	for err == nil && len(message) < maxResponse {
		var piece []byte
		piece, err = body.Next()
		message = append(message, piece...)
	}
	if err == io.EOF {
		return message, nil
	}
	return message, err
}

// healthRequest returns the request message with its prefix.
func healthRequest(service string) []byte {
	var m []byte
	if service != "" {
		m = append(binary.AppendUvarint([]byte{fieldString}, uint64(len(service))), service...)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(m))), m...)
}

// parseHealthResponse reads one uncompressed message without unknown fields. A missing status is 0, UNKNOWN.
func parseHealthResponse(b []byte) (status uint64, ok bool) {
	if len(b) < prefixLen || b[0] != 0 || uint64(binary.BigEndian.Uint32(b[1:])) != uint64(len(b)-prefixLen) {
		return 0, false
	}
	for b = b[prefixLen:]; len(b) > 0; {
		if b[0] != fieldVarint {
			return 0, false
		}
		v, n := binary.Uvarint(b[1:])
		if n <= 0 {
			return 0, false
		}
		status, b = v, b[1+n:]
	}
	return status, true
}
