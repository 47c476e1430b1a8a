package api

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
)

// AdminHeader marks every response of the admin API, so that a client can tell a gateway from another server.
const AdminHeader = "Weir-Admin"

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
func (c *Client) checkOrigin(response *http.Response, body []byte) error {
	status := response.StatusCode
	if location := response.Header.Get("Location"); status/100 == 3 && location != "" {
		err := fmt.Errorf("%s is not the admin address of a weir gateway: it redirects to %s", c.URL(), Quote(location))
		return &StatusError{Status: status, Foreign: true, error: err}
	}
	if response.Header.Get(AdminHeader) != "" || status >= 500 || wantsTLS(status, body) {
		return nil
	}
	return c.Foreign(status, response.Request.URL.Path)
}

// wantsTLS reports whether a response is that of a Go server with TLS to a request without.
func wantsTLS(status int, body []byte) bool {
	return status == http.StatusBadRequest && bytes.HasPrefix(body, []byte("Client sent an HTTP request to an HTTPS server"))
}
