package outbound

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func postTo(t *testing.T, o PostOptions, handler http.HandlerFunc) (*Poster, Response, error) {
	t.Helper()
	server := httptest.NewServer(handler)
	defer server.Close()
	o.URL = strings.Replace(o.URL, "HOST", server.Listener.Addr().String(), 1)
	p := NewPoster(o)
	defer p.Close()
	resp, err := p.Post(t.Context(), http.Header{"Content-Type": {"text/plain"}}, []byte("hello"))
	return p, resp, err
}

func TestPostHeaders(t *testing.T) {
	o := PostOptions{URL: "http://ann:sesame@HOST/", Header: http.Header{"Host": {"hooks.test"}, "Content-Type": {"a/b"}}}
	_, resp, err := postTo(t, o, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		fmt.Fprint(w, r.Host, " ", r.Header["Content-Type"], " ", user, " ", password, " ", r.UserAgent())
	})
	if err != nil || string(resp.Body) != "hooks.test [a/b] ann sesame weir" {
		t.Errorf("%s, %v", resp.Body, err)
	}
}

func TestRefusalRepeatsNoSecret(t *testing.T) {
	o := PostOptions{
		URL:       "http://ann:sesame1@HOST/hooks/sesame2sesame2?token=sesame%203",
		SecretURL: true,
		Header:    http.Header{"X-Key": {"Bearer sesame4"}},
	}
	p, resp, _ := postTo(t, o, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "Cannot\r\n\x1bPOST\xff ", r.RequestURI, " sesame1 sesame2sesame2 sesame 3 sesame4 ", r.Header["Authorization"])
		io.WriteString(w, strings.Repeat("é", 1<<20))
	})
	got := p.Refusal(resp).Error()
	if !strings.HasPrefix(got, "the receiver returned 404 Not Found: Cannot POST [redacted]?") || !strings.HasSuffix(got, "é…") {
		t.Error(got)
	}
	if strings.Contains(got, "sesame") || strings.Contains(got, "Basic") || len(got) > 500 || len(resp.Body) != maxResponse {
		t.Errorf("%d bytes were read: %s", len(resp.Body), got)
	}
}

func TestPostFollowsNoRedirect(t *testing.T) {
	_, resp, err := postTo(t, PostOptions{URL: "http://HOST/"}, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	if err != nil || resp.Status != http.StatusTemporaryRedirect || resp.OK() {
		t.Errorf("%+v, %v", resp, err)
	}
}

func TestPostWithoutResponse(t *testing.T) {
	for url, connected := range map[string]bool{"http://HOST/sesame": true, "https://HOST/sesame": false, "http://HOST/sesame%": false} {
		_, _, err := postTo(t, PostOptions{URL: url}, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		if err == nil || errors.As(err, new(ConnectError)) == connected || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: %#v", url, err)
		}
	}
	_, _, err := postTo(t, PostOptions{URL: "http://HOST/", Timeout: 50 * time.Millisecond}, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	if !strings.Contains(fmt.Sprint(err), "no response within 50ms") {
		t.Error(err)
	}
}

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-5": 0, "90": 90 * time.Second, "Sat, 01 Jan 2000 00:00:00 GMT": 0,
		"99999999999999999999": (1<<31 - 1) * time.Second,
	} {
		if got := retryAfter(value); got != want {
			t.Errorf("%q: %v, want %v", value, got, want)
		}
	}
}
