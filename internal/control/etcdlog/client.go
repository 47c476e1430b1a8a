package etcdlog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"weir/internal/remote/outbound"
)

const (
	dialTimeout = 5 * time.Second
	loginPause  = 5 * time.Second // after a wrong password; each check costs etcd a bcrypt hash
)

// object is a request. etcd expects keys and values in base64, which is how []byte is marshaled.
type object = map[string]any

// reply has the fields that matter in any of etcd's replies.
type reply struct {
	Header struct {
		Revision int64 `json:",string"`
	}
	KVs       []struct{ Key, Value []byte }
	Succeeded bool
	Token     string
}

// client calls etcd's JSON API. It sends no write twice, and follows no redirect.
type client struct {
	options   Options
	password  *outbound.Credential
	transport *http.Transport
	session   atomic.Pointer[session]
}

// session is the result of the last login.
type session struct {
	token    string
	password string // that got the token
	err      error
	retry    time.Time
}

func newClient(o Options) (*client, error) {
	if len(o.Endpoints) == 0 {
		return nil, errors.New("etcd needs at least one endpoint")
	}
	files := outbound.TLSOptions{CA: o.CA, ServerName: o.ServerName, Log: o.Log}
	if o.Cert != "" {
		files.Cert, files.Key = o.Cert, o.Key
	}
	secure, err := outbound.TLSConfig(files)
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: dialTimeout}
	c := &client{
		options:  o,
		password: outbound.NewCredential(o.Password, ""),
		transport: &http.Transport{
			DialContext:     dialer.DialContext,
			DialTLSContext:  outbound.DialTLS(secure, dialer),
			IdleConnTimeout: 30 * time.Second,
		},
	}
	c.session.Store(&session{})
	return c, nil
}

// get reads a key linearizably. It logs in if etcd asks for that.
func (c *client) get(ctx context.Context, endpoint string, key []byte) (reply, error) {
	if s := c.session.Load(); s.token != "" && c.password.Due(s.password) {
		_ = c.login(ctx, endpoint) // if it matters, the read fails too
	}
	anonymous := c.session.Load().token == ""
	r, err := c.call(ctx, endpoint, "kv/range", object{"key": key})
	if e, ok := errors.AsType[*refusal](err); ok && e.wantsLogin(anonymous) && c.options.Username != "" {
		if err = c.login(ctx, endpoint); err == nil {
			return c.call(ctx, endpoint, "kv/range", object{"key": key})
		}
	}
	return r, err
}

const authenticate = "auth/authenticate"

func (c *client) login(ctx context.Context, endpoint string) error {
	if s := c.session.Load(); time.Now().Before(s.retry) {
		return s.err
	}
	var r reply
	used, err := c.password.Login(func(password string) (err error) {
		r, err = c.call(ctx, endpoint, authenticate, object{"name": c.options.Username, "password": password})
		return err
	}, isFinal)
	if isFinal(err) {
		c.session.Store(&session{err: err, retry: time.Now().Add(loginPause)})
	} else if err == nil {
		c.session.Store(&session{token: r.Token, password: used})
	}
	return err
}

func isFinal(err error) bool {
	e, ok := errors.AsType[*refusal](err)
	return ok && e.final()
}

// SetPassword replaces the user's password. The previous one stays in use while etcd accepts only that.
func (l *Log) SetPassword(password string) { l.password.Set(password) }

// UsesPreviousPassword reports whether etcd refuses the password and still accepts the one before it.
func (l *Log) UsesPreviousPassword() bool { return l.password.UsesPrevious() }

func (c *client) call(ctx context.Context, endpoint, method string, request object) (r reply, err error) {
	body, err := c.post(ctx, endpoint, method, request)
	if err != nil {
		return r, err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, 2*maxPage<<20))
	if err != nil {
		return r, fmt.Errorf("%s: %w", endpoint, err)
	}
	if json.Unmarshal(text, &r) != nil || r.Header.Revision == 0 {
		return r, fmt.Errorf("%s does not appear to be an etcd server: check control.etcd", endpoint)
	}
	return r, nil
}

// post returns the body of a successful response.
func (c *client) post(ctx context.Context, endpoint, method string, request object) (io.ReadCloser, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimRight(endpoint, "/")+"/v3/"+method, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if token := c.session.Load().token; token != "" && method != authenticate {
		req.Header.Set("Authorization", token)
	}
	res, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w%s", endpoint, err, c.likelyCause(endpoint, err))
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		return nil, fmt.Errorf("%s: %w", endpoint, readRefusal(res))
	}
	return res.Body, nil
}
