package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"weir/internal/files/textfile"
)

// AdminHeader marks every response of the admin API, so that a client can tell a gateway from another server.
const AdminHeader = "Weir-Admin"

// absentPath is a path that no version has. A gateway refuses it in words of its own, whatever the caller's role.
const absentPath = "/api/v1/is-this-weir"

// refusals has a part of each such refusal, in all releases: the 404, the 401 and 403, and the 404 of the address for probes.
var refusals = []string{"; GET / lists ", "admin.tokens", "admin.address"}

// do sends a request. It follows only the redirects that repeat the request at another address.
func (c *Client) do(r *http.Request) (*http.Response, error) {
	const maxRedirects = 5
	client := *cmp.Or(c.HTTP, http.DefaultClient)
	client.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		_, endpoint, _ := strings.Cut(r.URL.Path, "/api/")
		isSame := next.Method == r.Method && strings.HasSuffix(next.URL.Path, cmp.Or(endpoint, r.URL.Path))
		if !isSame || next.URL.RawQuery != r.URL.RawQuery || len(via) > maxRedirects {
			return http.ErrUseLastResponse
		}
		return nil
	}
	response, err := client.Do(r)
	if err != nil {
		return nil, &UnreachableError{c.URL(), err}
	}
	return response, nil
}

// checkOrigin returns an error unless a gateway's admin API has sent the response, or a proxy in front of it has failed.
func (c *Client) checkOrigin(ctx context.Context, response *http.Response, body []byte) error {
	status := response.StatusCode
	if location := response.Header.Get("Location"); status/100 == 3 && location != "" {
		err := fmt.Errorf("%s is not the admin address of a weir gateway: it redirects to %s", c.URL(), Quote(location))
		return &StatusError{Status: status, Foreign: true, error: err}
	}
	if response.Header.Get(AdminHeader) != "" || c.recognized.Load() || status >= 500 || wantsTLS(status, body) {
		return nil
	}
	// Earlier releases lack the header.
	isGateway, err := c.refusesLikeGateway(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("the response has status %d, but the server could not be recognized as a weir gateway: %w", status, err)
	case !isGateway:
		return c.Foreign(status, response.Request.URL.Path)
	}
	c.recognized.Store(true)
	return nil
}

// refusesLikeGateway asks for absentPath.
func (c *Client) refusesLikeGateway(ctx context.Context) (bool, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(c.URL(), "/")+absentPath, nil)
	if err != nil {
		return false, err
	}
	if c.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.Token)
	}
	response, err := c.do(r)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := textfile.ReadAll(response.Body, MaxJSON) // a gateway's refusal is short
	var p Problem
	_ = json.Unmarshal(body, &p) // any other body has no detail
	isKnown := slices.ContainsFunc(refusals, func(part string) bool { return strings.Contains(p.Detail, part) })
	return response.StatusCode/100 == 4 && isKnown, nil
}

// wantsTLS reports whether a response is that of a Go server with TLS to a request without.
func wantsTLS(status int, body []byte) bool {
	return status == http.StatusBadRequest && bytes.HasPrefix(body, []byte("Client sent an HTTP request to an HTTPS server"))
}
