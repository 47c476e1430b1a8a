// Package probe runs active health checks, by HTTP or by gRPC. Each probe opens a connection of its own: on one that is shared with
// requests, it would measure their queue instead of the endpoint.
package probe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"weir/balancer"
	"weir/gateway/pool/upstream"
	"weir/internal/config"
	"weir/internal/net/grpc"
)

// Check is a pool's health check. It is immutable.
type Check struct {
	pool   *config.Pool
	dial   *upstream.Dial
	header http.Header
	expect []config.StatusRange
}

// New compiles the health check of a pool. Probes connect by dial, as its requests do, unless they have their own scheme.
func New(pool *config.Pool, dial *upstream.Dial) (*Check, error) {
	expect, err := config.ParseStatuses(pool.Health.Active.Expect)
	if err != nil {
		return nil, fmt.Errorf("health.active.expect: %w", err)
	}
	header := http.Header{}
	for _, h := range pool.Health.Active.Headers {
		header.Add(h.Name, strings.Trim(strings.ReplaceAll(h.Value, "$${", "${"), " \t"))
	}
	if header["User-Agent"] == nil {
		header.Set("User-Agent", "weir-health")
	}
	if pool.Health.Active.GRPC != nil {
		header.Set("Content-Type", "application/grpc")
		header.Set("Te", "trailers")
	}
	if pool.Health.Active.Scheme == "http" {
		dial = dial.Plain()
	}
	return &Check{pool, dial, header, expect}, nil
}

// Run probes an endpoint once, and returns why it is unhealthy. name is its host and port as configured; address is where to connect.
func (c *Check) Run(ctx context.Context, name, address string) error {
	active := &c.pool.Health.Active
	t, base := c.dial.Transport(withPort(name, active.Port), withPort(address, active.Port))
	method, path, body := http.MethodGet, active.Path, []byte(nil)
	if active.GRPC != nil {
		method, path, body = http.MethodPost, "/grpc.health.v1.Health/Check", healthRequest(active.GRPC.Service)
	}
	req, err := http.NewRequestWithContext(ctx, method, base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Host, req.Header = cmp.Or(active.Host, req.Host), c.header.Clone()
	resp, err := t.RoundTrip(req)
	if err != nil && ctx.Err() == nil && c.mayNeedScheme(err) {
		return fmt.Errorf("if port %d serves plain HTTP/1, set `scheme: http` in health.active: %w", active.Port, err)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := c.judge(resp); err != nil {
		return balancer.RejectedProbe{Err: err}
	}
	return nil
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

// judge returns why a probe's response is not a good one.
func (c *Check) judge(resp *http.Response) error {
	if call := c.pool.Health.Active.GRPC; call != nil {
		return judgeGRPC(resp, call.Service)
	}
	io.Copy(io.Discard, io.LimitReader(resp.Body, 64<<10)) //nolint:errcheck // only the status counts
	for _, r := range c.expect {
		if r.From <= resp.StatusCode && resp.StatusCode <= r.To {
			return nil
		}
	}
	return fmt.Errorf("status %d", resp.StatusCode)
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
func judgeGRPC(resp *http.Response, service string) error {
	if resp.StatusCode != http.StatusOK || !grpc.IsType(resp.Header.Get("Content-Type")) {
		return fmt.Errorf("status %d: not a gRPC response", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return err
	}
	fields := resp.Trailer
	if resp.Header.Get("Grpc-Status") != "" { // a trailers-only response
		fields = resp.Header
	}
	switch c := grpc.ParseCode(fields.Get("Grpc-Status")); c {
	case grpc.OK:
	case grpc.Unimplemented:
		return errors.New("the endpoint does not implement grpc.health.v1.Health: register that service, or use a path for the health check")
	case grpc.NotFound:
		return fmt.Errorf("the endpoint's health service does not recognize the service %q", service)
	default:
		text, err := url.PathUnescape(fields.Get("Grpc-Message"))
		if err != nil || len(text) > 200 {
			text = "no message"
		}
		return fmt.Errorf("grpc status %d: %q", c.Number(), text)
	}
	status, ok := parseHealthResponse(body)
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
