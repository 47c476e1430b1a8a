package gateway

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestSentMethod: what endpoints get, and what of it counts.
func TestSentMethod(t *testing.T) {
	h := func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		w.Header().Set("Length", r.Header.Get("Content-Length"))
		w.Header().Set("Got", r.Method+" "+r.RequestURI+":"+string(b))
		io.WriteString(w, strings.Repeat("answer ", 100))
	}
	eachPair(t, "", ", rewrite: {method: POST, query: {set: [{name: q, value: '${method}'}]}}", h, func(t *testing.T, p pair) {
		f := func(method, body, want string, length int) {
			t.Helper()
			resp := p.do(t, t.Context(), method, "/a?q=0", strings.NewReader(body))
			got, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil || resp.Header.Get("Got") != want || len(got) != length {
				t.Errorf("%s: %q, %d bytes, %v", method, resp.Header.Get("Got"), len(got), err)
			}
		}
		f("GET", "", "POST /a?q=GET:", 700)
		f("HEAD", "", "POST /a?q=HEAD:", 0)
		f("PUT", "body", "POST /a?q=PUT:body", 700)
		f("GET", "", "POST /a?q=GET:", 700)
	})
}

// TestSentMethodOfNoUpgrade: what has a body asks for no tunnel, not even once the body was read, and so its method is not its own.
func TestSentMethodOfNoUpgrade(t *testing.T) {
	f := func(json, fields, body string) {
		t.Helper()
		up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body) //nolint:errcheck // the method is what counts
			w.Header().Set("Got", r.Method)
		})
		g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api, rewrite: {method: POST}"+json+"}]\n")
		got := dial(t, g).roundTrip([]byte("DELETE / HTTP/1.1\r\nHost: a.example\r\nConnection: upgrade\r\nUpgrade: x\r\n"+fields+"\r\n"+body), []byte("\r\n\r\n"))
		if !strings.Contains(string(got), "Got: POST\r\n") {
			t.Errorf("%s: %s", fields, got)
		}
	}
	f("", "Content-Length: 2\r\n", "{}")
	f("", "Transfer-Encoding: chunked\r\n", "2\r\n{}\r\n0\r\n\r\n")
	f(changeYAML, asJSON+"\r\nContent-Length: 2\r\n", "{}")
	f(changeYAML, asJSON+"\r\nTransfer-Encoding: chunked\r\n", "2\r\n{}\r\n0\r\n\r\n")
}

// TestSentMethodSaysItHasNoBody: a server may refuse a POST without a length.
func TestSentMethodSaysItHasNoBody(t *testing.T) {
	f := func(method, want string) {
		t.Helper()
		var got []string
		up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) { got = r.Header["Content-Length"] })
		g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api, rewrite: {method: "+method+"}}]\n")
		get(t, g, "/")
		if strings.Join(got, ",") != want {
			t.Errorf("%s: Content-Length %q", method, got)
		}
	}
	f("POST", "0")
	f("DELETE", "")
}

// TestSentMethodIsWhatIsRetried: a request that endpoints get as POST is sent once, whatever the client's method is.
func TestSentMethodIsWhatIsRetried(t *testing.T) {
	f := func(method, sent string, tries int64) {
		t.Helper()
		var asked atomic.Int64
		failsFirst := func(http.ResponseWriter, *http.Request) {
			if asked.Add(1) == 1 {
				panic(http.ErrAbortHandler)
			}
		}
		g := newGateway(t, poolYAML("    retry: {budget: 100%}\n", endpoint(t, "http1", failsFirst), endpoint(t, "http1", failsFirst))+"routes: [{name: all, pool: api, rewrite: {method: "+sent+"}}]\n")
		tell(t, g, method+" /a HTTP/1.1", "Host: a")
		if asked.Load() != tries {
			t.Errorf("%s sent as %s: %d attempts, want %d", method, sent, asked.Load(), tries)
		}
	}
	f("GET", "POST", 1)
	f("POST", "PUT", 2)
	f("POST", "GET", 2)
	f("POST", "\"\"", 1)
}

// TestSentMethodAndTheCache: a POST that endpoints get as GET neither fills the cache nor empties it; a GET that they get as POST empties it.
func TestSentMethodAndTheCache(t *testing.T) {
	n := 0
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		n++
		w.Header().Set("Cache-Control", "max-age=60")
		io.WriteString(w, r.Method+" "+strings.Repeat("x", n))
	})
	g := newGateway(t, poolYAML("", up)+`routes:
  - {name: posts, pool: api, match: {headers: [{name: x-as, value: post}]}, rewrite: {method: POST}}
  - {name: gets, pool: api, rewrite: {method: GET}, cache: {enabled: true}}
`)
	p := pair{&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://" + front(t, g)}
	f := func(method, as, want string) {
		t.Helper()
		req, _ := http.NewRequest(method, p.url+"/a", nil)
		req.Header.Set("X-As", as)
		resp, err := p.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if got, _ := io.ReadAll(resp.Body); string(got) != want {
			t.Errorf("%s as %q: %s, want %s", method, as, got, want)
		}
	}
	f("POST", "", "GET x")
	f("GET", "", "GET xx") // nothing was kept
	f("GET", "", "GET xx")
	f("POST", "", "GET xxx")
	f("GET", "", "GET xx") // still
	f("GET", "post", "POST xxxx")
	f("GET", "", "GET xxxxx")
}

// TestSentMethodOverAnOldConnection: one that endpoints get as POST is not sent again when a kept connection ends under it.
func TestSentMethodOverAnOldConnection(t *testing.T) {
	f := func(sent string, status, asked int64) {
		t.Helper()
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		var n atomic.Int64
		var all sync.WaitGroup
		t.Cleanup(func() { // once the gateway has closed its connections
			ln.Close()
			all.Wait()
		})
		all.Go(func() {
			for {
				c, err := ln.Accept()
				if err != nil {
					return
				}
				all.Go(func() { // answers the first request, and no other
					defer c.Close()
					c.SetDeadline(time.Now().Add(10 * time.Second)) //nolint:errcheck // the reads meet it
					in := bufio.NewReader(c)
					for i := range 2 {
						if _, err := http.ReadRequest(in); err != nil {
							return
						}
						if n.Add(1); i == 0 {
							io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") //nolint:errcheck // as above
						}
					}
				})
			}
		})
		g := newGateway(t, poolYAML("    retry: {attempts: 1}\n", ln.Addr().String())+"routes: [{name: all, pool: api, rewrite: {method: "+sent+"}}]\n")
		get(t, g, "/")
		resp, _ := get(t, g, "/")
		if int64(resp.StatusCode) != status || n.Load() != asked {
			t.Errorf("as %s: %d, asked %d times", sent, resp.StatusCode, n.Load())
		}
	}
	f("POST", 502, 2)
	f("PUT", 200, 3)
}
