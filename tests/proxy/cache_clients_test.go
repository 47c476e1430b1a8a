package proxy

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestCachePurgeOfPeers: what one gateway is told to forget, the others forget.
func TestCachePurgeOfPeers(t *testing.T) {
	t.Parallel()
	o := &origin{}
	s := harness.Serve(t, o.ServeHTTP)
	addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
	var nodes []*harness.Weir
	for i := range addrs {
		nodes = append(nodes, harness.Start(t, strings.Replace(cacheConfig, "name: test", "name: node"+fmt.Sprint(i), 1)+`
cluster: {enabled: true, bind: "@cluster", join: [@seeds]}
`, map[string]string{"up": s.Addr, "cluster": addrs[i], "seeds": fmt.Sprintf("%q, %q", addrs[0], addrs[1])}))
	}
	harness.Eventually(t, 15*time.Second, "both know each other", func() bool {
		_, a := nodes[0].Admin("GET", "/api/v1/cluster", "")
		_, b := nodes[1].Admin("GET", "/api/v1/cluster", "")
		return strings.Contains(a, `"heard": 2`) && strings.Contains(b, `"heard": 2`)
	})
	ask := func(n int) string {
		_, body := harness.Fetch(t, "GET", nodes[n].URL("/a"+minute+"&surrogate-key=red"), "")
		return body
	}
	if a, b := ask(0)+ask(1), ask(0)+ask(1); a != b || o.count() != 2 {
		t.Fatalf("%q, then %q", a, b)
	}
	if status, answer := nodes[0].Admin("DELETE", "/api/v1/cache?tag=red", ""); status != 200 || !strings.Contains(answer, `"purged": 1`) {
		t.Errorf("%d %s", status, answer)
	}
	harness.Eventually(t, 5*time.Second, "the other forgets", func() bool { return ask(1) != "answer 2" })
}

// TestCacheSlowReader: a client that does not read what others want too is not waited for.
func TestCacheSlowReader(t *testing.T) {
	t.Parallel()
	c := newCacheTest(t)
	conn, err := net.Dial("tcp", c.Addr("web"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.(*net.TCPConn).SetReadBuffer(4 << 10)
	fmt.Fprintf(conn, "GET /h%s&h HTTP/1.1\r\nHost: %s\r\n\r\n", minute, c.Addr("web"))
	harness.Eventually(t, 5*time.Second, "the origin is asked", func() bool { return c.o.count() == 1 })
	begun := time.Now()
	resp, body := harness.Fetch(t, "GET", c.URL("/h"+minute+"&h"), "")
	if resp.StatusCode != 200 || len(body) != 7<<20+len("answer 2") || c.o.count() != 2 {
		t.Errorf("%d, %d bytes, asked %d times", resp.StatusCode, len(body), c.o.count())
	}
	if d := time.Since(begun); d > 4*time.Second { // after 5 s the slow one is cut
		t.Errorf("it took %v", d)
	}
	c.o.set(func() { c.o.down = true })
	if _, again := harness.Fetch(t, "GET", c.URL("/h"+minute+"&h"), ""); again != body {
		t.Errorf("%d bytes from the cache", len(again))
	}
}

// TestCacheOldClients: connections go on after hits, pipelined or not, and HTTP/1.0 gets what it asked for.
func TestCacheOldClients(t *testing.T) {
	t.Parallel()
	c := newCacheTest(t)
	c.ask("/a"+minute, "answer 1", 1)
	f := func(request string, hits int) {
		t.Helper()
		conn, err := net.Dial("tcp", c.Addr("web"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(5 * time.Second))
		io.WriteString(conn, request)
		b, err := io.ReadAll(conn)
		if err != nil || strings.Count(string(b), "\r\n\r\nanswer 1") != hits {
			t.Errorf("%q: %v, %q", request, err, b)
		}
	}
	line, host := "GET /a"+minute+" HTTP/1.", "Host: "+c.Addr("web")+"\r\n"
	f(line+"0\r\n"+host+"\r\n", 1)
	f(line+"1\r\n"+host+"Connection: close\r\n\r\n", 1)
	f(strings.Repeat(line+"1\r\n"+host+"\r\n", 3)+line+"1\r\n"+host+"Connection: close\r\n\r\n", 4)
	if n := c.o.count(); n != 1 {
		t.Errorf("asked %d times", n)
	}
}
