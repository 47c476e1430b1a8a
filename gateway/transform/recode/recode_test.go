package recode

import (
	"bytes"
	"strings"
	"testing"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/compress"
	"weir/internal/net/http1"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

// configure returns a configuration whose one route has these settings.
func configure(t testing.TB, route string) (*config.Config, *request.Rules) {
	t.Helper()
	yaml := `listeners: [{name: web, address: '127.0.0.1:0'}]
pools: [{name: api, endpoints: [{address: '127.0.0.1:1'}]}]
routes: [{name: all, pool: api, ` + route + "}]\n"
	c, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.Hasher{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c, rules
}

const removing = "response: {json: {remove: [secret]}}"

func compile(t testing.TB, route string) *Route {
	c, rules := configure(t, route)
	r, err := Compile(c, &c.Routes[0], rules, new(Memory), telemetry.NewHub())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func parse(t testing.TB, version, lines string) *request.Request {
	_, rules := configure(t, removing)
	r, _ := request.Parse(rules, new(tls.Conn), "GET / HTTP/"+version+"\r\nHost: a\r\n"+lines+"\r\n")
	return r
}

func response(lines string) *http1.Head {
	h := new(http1.Head)
	h.BeginResponse(200, "OK")
	h.EndLines(append(h.Buf, lines...))
	return h
}

// TestChangedLength: changed JSON declares its new length, unless trailers follow that the client can take.
func TestChangedLength(t *testing.T) {
	f := func(version string, final bool, want int64) {
		t.Helper()
		c, h := compile(t, removing).Acquire(), response("Content-Type: application/json\r\n")
		defer c.Release()
		c.Whole, h.Length = true, 12
		c.ChangeResponse([]byte(`{"secret":1}`), nil)
		if body := c.Prepare(h, h, nil, true, final, parse(t, version, "")); string(body) != "{}" || h.Length != want {
			t.Errorf("HTTP/%s, final %v: %s with length %d, want %d", version, final, body, h.Length, want)
		}
	}
	f("1.1", true, 2)
	f("1.1", false, -1)
	f("1.0", false, 2)
}

// FuzzHeadEdit: an edited head is a head, and says of each thing one.
func FuzzHeadEdit(f *testing.F) {
	f.Add("Vary: a\r\nvary:Accept-Encoding \r\nETag: \"1\"\r\nContent-Length: 3\r\n", true, true, byte(1))
	f.Add("ETag: x\r\nEtag: W/\"\"\r\nContent-Encoding: identity\r\nTransfer-Encoding: chunked\r\n", false, true, byte(2))
	f.Add("Content-Length:0\r\n", true, false, byte(0))
	changing, compressing := compile(f, removing), compile(f, removing+", compress: {enabled: true, min_size: 1}")
	f.Fuzz(func(t *testing.T, lines string, vary, changed bool, coding byte) {
		lim := http1.Limits{Bytes: 1 << 20, Fields: 1 << 12}
		var h http1.Head
		h.Reset()
		buf := []byte("HTTP/1.1 200 OK\r\n" + lines + "\r\n")
		if n, fault := h.ParseResponse(buf, lim); fault != http1.None || n != len(buf) {
			return
		}
		if h.Length == 0 && !changed {
			return // an empty body is below min_size, so its head is not edited
		}
		route := changing
		if vary {
			route = compressing
		}
		c := route.Acquire()
		defer c.Release()
		if changed {
			c.ChangeResponse([]byte("{}"), nil)
		}
		req := parse(t, "1.1", "Accept-Encoding: "+compress.Coding(coding%4).String()+"\r\n")
		c.Prepare(&h, response("Content-Type: application/json\r\n"), nil, false, true, req)
		edited := append(bytes.Clone(h.Buf), "\r\n"...)
		if !vary && !changed {
			return
		}
		changed = changed || c.Encoding()
		h.Reset()
		if n, fault := h.ParseResponse(edited, lim); n != len(edited) {
			t.Fatalf("%q became %q: %v", lines, edited, fault)
		}
		count := map[string]int{}
		for i := range h.Fields {
			count[strings.ToLower(string(h.Name(i)))]++
		}
		if vary && (count["vary"] != 1 || !strings.Contains(strings.ToLower(joined(&h, "vary")), "accept-encoding") && !strings.Contains(joined(&h, "vary"), "*")) {
			t.Errorf("%q became %q", lines, h.Buf)
		}
		if changed && (h.Length >= 0 || count["content-digest"]+count["accept-ranges"] > 0 || count["content-encoding"] > 1) {
			t.Errorf("%q became %q", lines, h.Buf)
		}
		for i := range h.Fields {
			if changed && http1.EqualFold(h.Name(i), "etag") && !bytes.HasPrefix(h.Value(i), []byte("W/")) {
				t.Errorf("%q became %q", lines, h.Buf)
			}
		}
	})
}
