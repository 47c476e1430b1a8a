package pace

import (
	"testing"

	"weir/gateway/request"
	"weir/internal/base/mono"
	"weir/internal/config"
	"weir/limiter"
	"weir/tls"
)

func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// pacedBody installs a rule with that rate, and returns a response body under it.
func pacedBody(t *testing.T, r *Registry, rate, tenant string) *Body {
	t.Helper()
	yaml := "dimensions: [{name: tenant, from: 'header:x-tenant'}]\nshaping: [{name: slow, by: tenant, burst: 16KiB, download: " + rate + "}]"
	conf := parse(t, yaml)
	rules, err := request.NewRules(conf, limiter.NewHasher([16]byte{}), nil)
	if err != nil {
		t.Fatal(err)
	}
	s, err := r.Compile(conf, rules)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Install(s, mono.Now()); err != nil {
		t.Fatal(err)
	}
	req, _ := request.Parse(rules, &tls.Conn{}, "GET / HTTP/1.1\r\nHost: a\r\nX-Tenant: "+tenant+"\r\n\r\n")
	var down, up Body
	if s.ForRoute("any").Apply(req, &down, &up, mono.Now()); !down.Paced() || up.Paced() || up.Next(1<<30, nil, nil) != 1<<30 {
		t.Fatal("only the download should be paced")
	}
	t.Cleanup(func() { down.End(mono.Now()) })
	return &down
}

func TestFlows(t *testing.T) {
	var r Registry
	yes, no := func() bool { return true }, func() bool { return false }
	atOnce := func(b *Body) (sent int) {
		for n := 1; n > 0 && sent < 1<<20; sent += n {
			n = b.Next(1<<10, nil, yes) // gives up at the first long wait
		}
		return sent
	}
	if n := atOnce(pacedBody(t, &r, "1KiB", "a")); n < 16<<10 || n > 24<<10 {
		t.Errorf("%d bytes at once, want the burst", n)
	}
	if n := atOnce(pacedBody(t, &r, "1KiB", "b")); n < 16<<10 {
		t.Errorf("%d bytes for another tenant, want a burst of its own", n)
	}
	b := pacedBody(t, &r, "2KiB", "a")
	if n := atOnce(b); n > 8<<10 {
		t.Errorf("%d bytes after a reload: the flow was forgotten", n)
	}
	if b.Next(1<<10, no, no) > 0 {
		t.Error("it waited although before said no")
	}
	if n := b.Next(1<<10, yes, no); n == 0 || b.Waited == 0 {
		t.Errorf("%d bytes after %v", n, b.Waited)
	}
	if v := r.current.Load().Views(); len(v) != 1 || v[0].Direction != "download" || v[0].Flows != 2 {
		t.Errorf("%+v", v)
	}
}
