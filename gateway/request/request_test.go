package request

import (
	"bytes"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/limiter"
	"weir/tls"
)

// parse reads a configuration; a listener called web is there already.
func parse(t testing.TB, yaml string) *config.Config {
	t.Helper()
	const web = "listeners: [{name: web, address: '127.0.0.1:0'}]\n"
	c, err := config.Parse("test.yaml", []byte(web+yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newRules(t *testing.T, yaml string) *Rules {
	t.Helper()
	s, err := NewRules(parse(t, "routes: [{name: a, respond: {body: x}}]\n"+yaml), limiter.NewHasher([16]byte{}), new(telemetry.Counter))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func get(s *Rules, target, fields string) *Request {
	r, _ := Parse(s, new(tls.Conn), "GET "+target+" HTTP/1.1\r\nHost: a\r\n"+fields+"\r\n")
	return r
}

func TestClusterHash(t *testing.T) {
	at := func(cluster string, secret byte) *Request {
		t.Helper()
		s, err := NewRules(parse(t, "cluster: {name: "+cluster+"}"), limiter.NewHasher([16]byte{secret}), nil)
		if err != nil {
			t.Fatal(err)
		}
		return get(s, "/", "")
	}
	r := at("east", 1)
	want := r.ClusterHash("acme")
	if got := at("east", 2).ClusterHash("acme"); got != want {
		t.Errorf("another gateway of the cluster has the hash %x, want %x", got, want)
	}
	if r.ClusterHash("globex") == want || at("west", 1).ClusterHash("acme") == want {
		t.Error("another value or another cluster has the same hash")
	}
	if n := testing.AllocsPerRun(100, func() { r.ClusterHash("acme") }); n > 0 {
		t.Errorf("%v allocations, want none", n)
	}
}

func TestReadTarget(t *testing.T) {
	f := func(head, want string) {
		t.Helper()
		r, v := Parse(new(Rules), new(tls.Conn), head+"\r\n\r\n")
		got := strings.TrimSpace(fmt.Sprintln(r.Host(), r.NormalPath, r.SentPath, r.RawQuery))
		if v.Refuses() {
			got = fmt.Sprint(v.HTTPStatus())
		}
		if got != want {
			t.Errorf("%q: %q, want %q", head, got, want)
		}
	}
	f("GET /x/../%61?q HTTP/1.1\r\nHost: Example.COM.:80", "example.com /a /%61 q")
	f("GET HTTP://A/x?q HTTP/1.1\r\nHost: a", "a /x /x q")
	f("GET https://A?q HTTP/1.0", "a / / q")
	f("GET http://a HTTP/1.0", "a / /")
	f("OPTIONS * HTTP/1.0", "* *")
	f("GET http://b/ HTTP/1.1\r\nHost: a", "400")
	for _, line := range []string{"GET *", "GET ftp://a/", "GET http://", "GET http://u@a/", "get /"} {
		f(line+" HTTP/1.0", "400")
	}
	f("TRACE / HTTP/1.0", "405")
}

func TestSetHostAfterReset(t *testing.T) {
	var r Request
	for _, host := range []string{"A", "Longer.Name", "B"} {
		if r.Reset(); !r.SetHost([]byte(host)) || r.Host() != strings.ToLower(host) {
			t.Errorf("%s became %s", host, r.Host())
		}
	}
}

func TestGuardParam(t *testing.T) {
	s := newRules(t, "dimensions: [{name: both, from: 'query:both'}]")
	s.GuardParam("there", false)
	s.GuardParam("value", true)
	s.GuardParam("both", false)
	f := func(query, want string) {
		t.Helper()
		if got := get(s, "/?"+query, "").Ambiguity(); got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	for _, name := range []string{"there", "value", "both"} {
		f("["+name+"]=1", "query parameter "+name+" "+faultHidden)
		want := "query parameter " + name + " " + faultTwice
		if name == "there" {
			want = ""
		}
		f(name+"=1&"+name+"=2", want)
	}
	f("other[]=1&other=2", "")
}

func TestCountingDoesNotAllocate(t *testing.T) {
	s := newRules(t, "dimensions: [{name: s, from: 'cookie:sid'}, {name: q, from: 'query:key'}]")
	r := get(s, "/?page=1&key=k", "Cookie: a=1; sid=xyz\r\n")
	if n := testing.AllocsPerRun(100, func() {
		if r.ReadTarget().Refuses() || r.Ambiguity() != "" || r.Value(&s.Dimensions[s.Index("s")]) != "xyz" || r.Value(&s.Dimensions[s.Index("q")]) != "k" {
			t.Fatal("misread")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestSplitHost(t *testing.T) {
	f := func(authority, want string) {
		t.Helper()
		host, _, ok := splitHost([]byte(authority))
		if ok != (want != "") || ok && string(host) != want {
			t.Errorf("%q: %q, %v; want %q", authority, host, ok, want)
		}
	}
	f("example.com", "example.com")
	f("example.com:80", "example.com")
	f("example.com:", "example.com") // RFC 3986: an empty port is the default one
	f("Example.COM", "Example.COM")
	f("example.com.", "example.com.")
	f("192.0.2.1:8080", "192.0.2.1")
	f("[2001:db8::1]", "[2001:db8::1]")
	f("[2001:db8::1]:443", "[2001:db8::1]")
	f("a_b", "a_b")
	f("", "")
	f(":80", "")
	f("example.com:0", "")
	f("example.com:65536", "")
	f("example.com:65535", "example.com")
	f("example.com:+80", "")
	f("example.com:-1", "")
	f("example.com:8o", "")
	f("example.com:80:80", "")
	f("user@example.com", "")
	f("user:pass@example.com", "")
	f("example.com/path", "")
	f("example.com?q", "")
	f("example.com#f", "")
	f(`example.com\evil`, "")
	f("exa mple.com", "")
	f("example.com ", "")
	f("example.com\t", "")
	f("exam\r\nple.com", "")
	f("exam\x00ple.com", "")
	f("exämple.com", "")
	f("2001:db8::1", "")
	f("[2001:db8::1", "")
	f("[192.0.2.1]", "")
	f("[fe80::1%25eth0]", "")
	f("[fe80::1%eth0]", "")
	f("[]", "")
	f("[::1]x", "")
	f("[::1]80", "")
	f(strings.Repeat("a", 255)+":65535", strings.Repeat("a", 255))
	f(strings.Repeat("a", 262), "")
}

// FuzzSplitHost: what is taken for an authority can neither end the line it is written to, nor name somebody else.
func FuzzSplitHost(f *testing.F) {
	for _, s := range []string{"example.com", "example.com:80", "[::1]:80", "a@b", "a\r\nb", "a b", "[::ffff:1.2.3.4]", "a:", "%41", "[fe80::1%a]"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		host, _, ok := splitHost(b)
		if !ok {
			return
		}
		for _, c := range b {
			if c <= ' ' || c >= 0x7f || strings.IndexByte("@/\\?#\"<>^`{|}", c) >= 0 {
				t.Fatalf("%q has the byte %q", b, c)
			}
		}
		if len(host) == 0 || !bytes.HasPrefix(b, host) {
			t.Fatalf("the host of %q is %q", b, host)
		}
		if host[0] == '[' {
			if a, err := netip.ParseAddr(string(host[1 : len(host)-1])); err != nil || !a.Is6() {
				t.Fatalf("the host of %q is %q", b, host)
			}
		} else if bytes.IndexByte(host, ':') >= 0 {
			t.Fatalf("the host of %q is %q", b, host)
		}
		if rest := b[len(host):]; len(rest) > 0 && (rest[0] != ':' || strings.Trim(string(rest[1:]), "0123456789") != "") {
			t.Fatalf("%q stands behind the host of %q", rest, b)
		}
		again, _, ok := splitHost(host)
		if !ok || !bytes.Equal(again, host) {
			t.Fatalf("the host %q of %q is no host", host, b)
		}
	})
}

func TestSpoofedNames(t *testing.T) {
	x := new(Request)
	x.Rules = &Rules{guarded: []string{"x-tenant", "x-user-id"}}
	f := func(name string, want bool) {
		t.Helper()
		if got := x.spoofs([]byte(name)); got != want {
			t.Errorf("%q: %v", name, got)
		}
	}
	for _, name := range []string{"X_Forwarded_For", "x_forwarded-for", "X_FORWARDED_PROTO", "X-Forwarded_Host", "X_Request_Id",
		"Content_Length", "Transfer_Encoding", "X_Tenant", "x_tenant", "X-User_Id"} {
		f(name, true)
	}
	for _, name := range []string{"X_Custom", "x_tenants", "my_field", strings.Repeat("x_", 40)} {
		f(name, false)
	}
}

func TestOneTeamsFieldsAreNotGuardedForAll(t *testing.T) {
	for _, hasTeams := range []bool{false, true} {
		c := parse(t, `routes: [{name: a, match: {query: [{name: id, value: "1"}], headers: [{name: X-Version}]}, respond: {body: x}}]`)
		c.HasGeneratedRoutes = hasTeams
		s, err := NewRules(c, limiter.NewHasher([16]byte{}), new(telemetry.Counter))
		if err == nil {
			_, _, err = s.CompileMatch(&c.Routes[0].Match)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.GuardWritten("x_api_key")
		s.GuardWritten("x-tenant")
		r := get(s, "/?id=1&id=2", "X-Version: 1\r\nX-Version: 2\r\nX-Api-Key: k\r\nX_Tenant: t\r\n")
		const repeated, imitatesOddName, imitatesPlainName = 2, 3, 4
		got := [4]bool{s.Doubts(r) != nil, r.Deceives(repeated), r.Deceives(imitatesOddName), r.Deceives(imitatesPlainName)}
		if want := [4]bool{!hasTeams, !hasTeams, !hasTeams, true}; got != want {
			t.Errorf("with teams %t: got %v, want %v", hasTeams, got, want)
		}
	}
}

func TestHostDoesNotDependOnThePreviousRequest(t *testing.T) {
	var r Request
	for _, tc := range []struct{ authority, want string }{
		{"A.example.:80", "a.example"}, {"A.example.:80", "a.example"}, {"b:x", ""}, {"b:x", ""}, {"", ""},
		{"A.example.:80", "a.example"}, {"[::A]", "[::a]"}, {"a", "a"}, {"b", "b"}, {"b:65536", ""}, {"b:65535", "b"},
	} {
		buffer := []byte(tc.authority)
		ok := r.SetHost(buffer)
		if ok != (tc.want != "") || (ok && r.Host() != tc.want) {
			t.Errorf("SetHost(%q) = %v with the host %q, want %q", tc.authority, ok, r.Host(), tc.want)
		}
		r.Reset()
		clear(buffer)
	}
}
