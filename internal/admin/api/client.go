package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/config"
	"weir/internal/files/textfile"
)

const (
	readTimeout  = 30 * time.Second
	writeTimeout = 65 * time.Second // outlasts the store's 28 s and the server's 60 s, so the gateway can report the outcome

	maxResponse = 256 << 20 // bytes, unless the endpoint is Slow
)

// Client calls a gateway's admin API.
type Client struct {
	Address string       // a URL; http:// may be left out
	Token   string       // optional
	Note    string       // the reason that goes with every write; optional
	Local   bool         // changes to stored state are meant for this gateway only
	HTTP    *http.Client // nil: http.DefaultClient
}

// URL returns the address with its scheme.
func (c *Client) URL() string {
	if strings.Contains(c.Address, "://") {
		return c.Address
	}
	return "http://" + c.Address
}

// Reply is a response with its decoded value.
type Reply[Response any] struct {
	Value  Response
	Status int
	Header http.Header
	Body   []byte // as it was sent, with any fields that this version doesn't know
}

// Call sends a request and returns the decoded response. Its errors are those of Send.
func (e Endpoint[Request, Response]) Call(ctx context.Context, c *Client, request Request) (Response, error) {
	reply, err := e.Send(ctx, c, request)
	return reply.Value, err
}

// Send is Call for a caller that needs the status, the header or the body. Without a response the error is an
// *UnreachableError. For a status that the endpoint doesn't list, or a response that is no gateway's, it is a *StatusError.
func (e Endpoint[Request, Response]) Send(ctx context.Context, c *Client, request Request) (Reply[Response], error) {
	var reply Reply[Response]
	timeout := readTimeout
	if e.Method() != http.MethodGet {
		timeout = writeTimeout
	}
	limit := int64(maxResponse)
	if e.Slow {
		timeout = SlowTimeout + writeTimeout
		limit = MaxSlowResponse
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	r, err := c.encode(ctx, e.Spec, reflect.ValueOf(request))
	if err != nil {
		return reply, err
	}
	response, err := c.do(r)
	if err != nil {
		return reply, err
	}
	defer func() { _ = response.Body.Close() }()
	reply.Status = response.StatusCode
	reply.Header = response.Header
	reply.Body, err = textfile.ReadAll(response.Body, limit)
	if err != nil {
		return reply, fmt.Errorf("reading the response from %s: %w", c.URL(), err)
	}
	if err := c.checkOrigin(response, reply.Body); err != nil {
		return Reply[Response]{Status: reply.Status}, err
	}
	if !slices.Contains(e.Statuses, reply.Status) {
		return reply, c.statusError(reply.Status, reply.Body)
	}
	if !reply.decode() {
		return reply, c.Foreign(reply.Status, r.URL.Path)
	}
	reply.dropRepeatedWarning()
	return reply, nil
}

// Foreign returns the *StatusError for a response to path that no gateway sends.
func (c *Client) Foreign(status int, path string) error {
	err := fmt.Errorf("%s is not the admin address of a weir gateway: it returned an unexpected response for %s (status %d)",
		c.URL(), path, status)
	return &StatusError{Status: status, Foreign: true, error: err}
}

// Revision returns the control store's revision, or 0 if the response names none.
func (r *Reply[Response]) Revision() uint64 {
	revision, _ := strconv.ParseUint(r.Header.Get(revisionHeader), 10, 64)
	return revision
}

func (r *Reply[Response]) decode() (ok bool) {
	if text, isText := any(&r.Value).(*Text); isText {
		*text = Text(r.Body)
		return true
	}
	if reflect.TypeFor[Response]().Kind() == reflect.Pointer && string(bytes.TrimSpace(r.Body)) == "null" {
		return false
	}
	return r.Status == http.StatusNoContent || json.Unmarshal(r.Body, &r.Value) == nil
}

// An encodedBody is a request that may have its JSON body as text already.
type encodedBody interface{ encodedBody() []byte }

// encode builds the HTTP request. It leaves out parameters that have their zero value.
func (c *Client) encode(ctx context.Context, s *Spec, request reflect.Value) (*http.Request, error) {
	path := s.Path()
	query := url.Values{}
	header := http.Header{}
	var body []byte
	var stream io.Reader
	for _, f := range fieldsOf(request.Type()) {
		v := request.FieldByIndex(f.Index)
		switch {
		case f.in == inPath:
			path = strings.Replace(path, "{"+f.name+"}", url.PathEscape(f.format(v)[0]), 1)
		case f.in == inBody && f.name == "stream":
			stream = v.Interface().(io.Reader)
			header.Set("Content-Type", s.Media[0])
		case f.in == inBody && (f.name == "text" || f.name == "file"):
			body = v.Bytes()
			header.Set("Content-Type", s.Media[0])
		case f.in == inBody && (v.Kind() != reflect.Pointer || !v.IsNil()):
			var err error
			if body, err = json.Marshal(v.Interface()); err != nil {
				return nil, err
			}
			header.Set("Content-Type", mediaJSON)
		case v.IsZero():
		case f.in == inHeader:
			header[f.name] = f.format(v)
		case f.name == allParameters:
			maps.Copy(query, v.Interface().(url.Values))
		default:
			query[f.name] = f.format(v)
		}
	}
	if x, ok := request.Interface().(encodedBody); ok && x.encodedBody() != nil {
		body = x.encodedBody()
		header.Set("Content-Type", mediaJSON)
	}
	if c.Note != "" && s.Audit != "" {
		query.Set("note", c.Note)
	}
	if c.Local && s.Stores {
		query.Set("local", "true")
	}
	if c.Token != "" {
		header.Set("Authorization", "Bearer "+c.Token)
	}
	if stream == nil {
		stream = bytes.NewReader(body)
	}
	r, err := http.NewRequestWithContext(ctx, s.Method(), strings.TrimSuffix(c.URL(), "/")+path, stream)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrAddress, err)
	}
	r.URL.RawQuery = query.Encode()
	r.Header = header
	return r, nil
}

// ErrAddress means that Client.Address is no URL.
var ErrAddress = errors.New("invalid admin address")

// UnreachableError means that no gateway answered.
type UnreachableError struct {
	Address string
	Err     error
}

func (e *UnreachableError) Error() string {
	return fmt.Sprintf("cannot reach a gateway at %s: %v", e.Address, e.Err)
}

func (e *UnreachableError) Unwrap() error { return e.Err }

// StatusError is a response that is no success. It wraps config.Faults if the gateway sent validation errors.
type StatusError struct {
	Status   int
	Type     string // the problem's type, if the response has one
	Foreign  bool   // the response is not that of a gateway's admin API
	WantsTLS bool   // the address speaks TLS, and the request did not
	error
}

func (e *StatusError) Unwrap() error { return e.error }

// HasStatus reports whether err is a gateway's response with that status.
func HasStatus(err error, status int) bool {
	e, ok := errors.AsType[*StatusError](err)
	return ok && !e.Foreign && e.Status == status
}

func (c *Client) statusError(status int, body []byte) *StatusError {
	e := &StatusError{Status: status}
	var p Problem
	isProblem := json.Unmarshal(body, &p) == nil
	e.Type = p.Type
	switch {
	case status == http.StatusUnauthorized && c.Token == "":
		e.error = errors.New("this gateway needs a token: pass one of its admin.tokens with --token, or set WEIR_TOKEN")
	case wantsTLS(status, body):
		e.WantsTLS = true
		e.error = fmt.Errorf("this gateway requires TLS: use --admin %s", strings.Replace(c.URL(), "http://", "https://", 1))
	case isProblem && len(p.Faults) > 0:
		e.error = config.Faults(p.Faults)
	case isProblem && p.Detail != "":
		e.error = errors.New(p.Detail)
	default:
		e.error = fmt.Errorf("status %d %s", status, http.StatusText(status))
	}
	return e
}
