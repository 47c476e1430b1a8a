package gateway

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// Only the end of the drain ends a POST's event stream, and no protocol lets it look complete.
func TestStreamedAnswerIsCutLast(t *testing.T) {
	t.Parallel()
	f := func(name string, post func(t *testing.T, address string) io.ReadCloser) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGateway(t, poolYAML("", endpoint(t, "http1", events("text/event-stream")))+"routes: [{name: all, pool: api}]\n")
			body := post(t, front(t, g))
			defer body.Close()
			if _, err := io.ReadFull(body, make([]byte, 32)); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			if lost := g.Drain(ctx); lost != 1 || ctx.Err() == nil {
				t.Errorf("the drain cut %d requests, and its time is %v", lost, ctx.Err())
			}
			if rest, err := io.ReadAll(body); err == nil {
				t.Errorf("the answer looks complete: %q", rest)
			}
		})
	}
	for _, protocol := range []string{"http1", "h2c"} {
		f(protocol, func(t *testing.T, address string) io.ReadCloser {
			p := pair{&http.Client{Transport: &http.Transport{Protocols: protocols(protocol)}}, "http://" + address}
			t.Cleanup(p.client.CloseIdleConnections)
			return p.do(t, t.Context(), "POST", "/", nil).Body
		})
	}
	f("http1.0", func(t *testing.T, address string) io.ReadCloser {
		return sendRaw(t, address, "POST / HTTP/1.0\r\n\r\n")
	})
}

func sendRaw(t *testing.T, address, request string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, request); err != nil {
		t.Fatal(err)
	}
	return c
}

// askRaw sends an HTTP/1.0 request, and returns the whole response.
func askRaw(t *testing.T, address, target, fields string) string {
	t.Helper()
	response, err := io.ReadAll(sendRaw(t, address, "GET "+target+" HTTP/1.0\r\n"+fields+"\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	return string(response)
}

func TestStreamedAnswerLifetime(t *testing.T) {
	t.Parallel()
	eachPair(t, "", ", stream: {max_lifetime: 100ms}", events("text/event-stream"), func(t *testing.T, p pair) {
		resp := p.do(t, t.Context(), "POST", "/", nil)
		defer resp.Body.Close()
		if b, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("the answer looks complete: %q", b)
		}
	})
}

func TestFallbackKeepsRetryAfter(t *testing.T) {
	t.Parallel()
	f := func(respond string, want int) {
		t.Helper()
		address := front(t, newGateway(t, poolYAML("", endpoint(t, "http1", func(http.ResponseWriter, *http.Request) {}))+
			"routes: [{name: all, pool: api, fallback: {on: [limited], respond: {"+respond+"}}}]\n"+
			"policies: [{name: hourly, limit: 1, window: 1h}]\n"))
		askRaw(t, address, "/", "")
		if got := askRaw(t, address, "/", ""); strings.Count(strings.ToLower(got), "\nretry-after: ") != want {
			t.Errorf("%s: want %d Retry-After in\n%s", respond, want, got)
		}
	}
	f("status: 429, body: slow", 1)
	f("status: 503", 1)
	f("status: 429, headers: [{name: retry-after, value: '7'}]", 1)
	f("status: 200", 0)
}

func TestRedirectNeedsItsHost(t *testing.T) {
	t.Parallel()
	f := func(to, fields, want string) {
		t.Helper()
		g := newGateway(t, poolYAML("", "127.0.0.1:1")+"dimensions: [{name: site, from: 'header:site'}]\n"+
			"routes: [{name: all, redirect: {to: '"+to+"'}}]\n")
		got := askRaw(t, front(t, g), "/x", fields)
		if !strings.Contains(got, want) || strings.Contains(got, "Location") == strings.Contains(got, " 400 ") {
			t.Errorf("%s: want %q in\n%s", to, want, got)
		}
	}
	f("https://${host}${uri}", "Host: a.test\r\n", "Location: https://a.test/x\r\n")
	f("https://${host}${uri}", "", " 400 ")
	f("https://www.${host}${uri}", "", " 400 ")
	f("https://${site}${uri}", "Host: a.test\r\n", " 400 ")
	f("https://${site}.a.test/", "", " 400 ")
	f("https://${site}.a.test/", "Site: b\r\n", "Location: https://b.a.test/\r\n")
	f("/new${uri}", "", "Location: /new/x\r\n")
}

// Without a collector the gateway is no part of a trace, whatever the protocols and the kind of request.
func TestTraceWithoutCollector(t *testing.T) {
	t.Parallel()
	const valid = "cc-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-ff-later"
	echo := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Saw", fmt.Sprint(r.Header["Traceparent"], r.Header["Tracestate"]))
	}
	cases := map[string]string{"": "[] []", valid: "[" + valid + "] [a=b]", strings.ToUpper(valid): "[] []"}
	eachPair(t, "", "", echo, func(t *testing.T, p pair) {
		for parent, want := range cases {
			for _, kind := range []string{"text/plain", "application/grpc"} {
				fields := []string{"Tracestate: a=b", "Content-Type: " + kind}
				if parent != "" {
					fields = append(fields, "Traceparent: "+parent)
				}
				resp, _ := p.ask(t, sent{method: "POST", path: "/", fields: fields})
				if got := resp.Header.Get("Saw"); got != want {
					t.Errorf("%q, %s: the endpoint saw %s", parent, kind, got)
				}
			}
		}
	})
	address := front(t, newGateway(t, poolYAML("", endpoint(t, "http1", echo))+"routes: [{name: all, pool: api}]\n"))
	for parent, want := range cases {
		c := sendRaw(t, address, "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade, close\r\nUpgrade: websocket\r\n"+
			"Tracestate: a=b\r\nTraceparent: "+parent+"\r\n\r\n")
		if got, _ := io.ReadAll(c); !strings.Contains(string(got), "Saw: "+want) {
			t.Errorf("an upgrade with %q: %s", parent, got)
		}
	}
}
