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
	transport *http.Transport
	session   atomic.Pointer[session]
}

// session is the result of the last login.
type session struct {
	token string
	err   error
	retry time.Time
}

func newClient(o Options) (*client, error) {
	if len(o.Endpoints) == 0 {
		return nil, errors.New("etcd needs at least one endpoint")
	}
	if _, err := o.loadTLS(); err != nil {
		return nil, err
	}
	c := &client{options: o, transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, DialTLSContext: o.dialTLS, IdleConnTimeout: 30 * time.Second,
	}}
	c.session.Store(&session{})
	return c, nil
}

// get reads a key linearizably. It logs in if etcd asks for that.
func (c *client) get(ctx context.Context, endpoint string, key []byte) (reply, error) {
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
	r, err := c.call(ctx, endpoint, authenticate, object{"name": c.options.Username, "password": c.options.Password})
	if e, ok := errors.AsType[*refusal](err); ok && e.final() {
		c.session.Store(&session{err: err, retry: time.Now().Add(loginPause)})
	} else if err == nil {
		c.session.Store(&session{token: r.Token})
	}
	return err
}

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
		return r, fmt.Errorf("%s does not answer like etcd: check control.etcd", endpoint)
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
		return nil, fmt.Errorf("%s: %w", endpoint, err)
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		return nil, fmt.Errorf("%s: %w", endpoint, readRefusal(res))
	}
	return res.Body, nil
}
