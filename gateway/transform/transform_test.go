package transform

import (
	"testing"

	"pgregory.net/rapid"

	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/net/http1"
	"weir/limiter"
	"weir/tls"
)

// testRules have one dimension of their own, tenant.
func testRules(t rapid.TB) *request.Rules {
	const yaml = `listeners: [{name: web, address: '127.0.0.1:0'}]
dimensions: [{name: tenant, from: 'header:x-tenant'}]
routes: [{name: all, respond: {status: 200}}]`
	c, err := config.Parse("test.yaml", []byte(yaml), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.Hasher{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

func compile(t rapid.TB, c *config.Route) *Route {
	r, err := Compile(c, testRules(t))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// requestFor returns a request whose first dimensions have these values; an empty one is absent.
func requestFor(path, query string, values ...string) *request.Request {
	r := new(request.Request)
	r.SentPath, r.NormalPath, r.RawQuery = path, path, query
	for i, v := range values {
		r.SetDimension(i, v)
	}
	return r
}

func tenantRequest(t rapid.TB, query, tenant string) *request.Request {
	r := requestFor("/", query)
	r.SetDimension(testRules(t).Index("tenant"), tenant)
	return r
}

func dimNames(names ...string) func(string) int {
	return func(name string) int {
		for i, n := range names {
			if n == name {
				return i
			}
		}
		panic("no dimension " + name)
	}
}

func TestTemplate(t *testing.T) {
	f := func(template, want string) {
		t.Helper()
		x := requestFor("/a%20b", "q=1&r", "acme", "", "one\r\nX-Evil: two\x00\x7f\tend")
		got := string(NewTemplate(template, dimNames("tenant", "absent", "hostile")).Append([]byte(">"), x))
		if got != ">"+want {
			t.Errorf("%q gave %q, want %q", template, got[1:], want)
		}
	}
	f("", "")
	f("plain", "plain")
	f("${tenant}", "acme")
	f("<${tenant}>", "<acme>")
	f("${tenant}${tenant}", "acmeacme")
	f("[${absent}]", "[]")
	f("${hostile}", "oneX-Evil: twoend")
	f("${uri}", "/a%20b?q=1&r")
	f("https://x${uri}#${query}", "https://x/a%20b?q=1&r#q=1&r")
	f("$${tenant}", "${tenant}")
	f("$${${tenant}}", "${acme}")
	f("a$b$", "a$b$")
	f("${", "${")
	f("${tenant", "${tenant")
	f("100$$", "100$$")
}

func TestTemplateWithoutQuery(t *testing.T) {
	x := requestFor("/a", "")
	if got := string(NewTemplate("${uri}|${query}|", dimNames()).Append(nil, x)); got != "/a||" {
		t.Errorf("got %q", got)
	}
}

// TestTemplateValuesStayInTheirField: whatever a dimension holds, it is one field value on one line.
func TestTemplateValuesStayInTheirField(t *testing.T) {
	tpl := NewTemplate("a${v}b", dimNames("v"))
	rapid.Check(t, func(t *rapid.T) {
		v := string(rapid.SliceOf(rapid.Byte()).Draw(t, "value"))
		got := string(tpl.Append(nil, requestFor("/", "", v)))
		var want []byte
		for _, c := range []byte(v) {
			if c >= ' ' && c != 0x7f {
				want = append(want, c)
			}
		}
		if got != "a"+string(want)+"b" {
			t.Fatalf("%q became %q", v, got)
		}
	})
}

func TestTransform(t *testing.T) {
	tr := compile(t, &config.Route{Request: config.Transform{
		Remove: []string{"Server", "X-Gone"},
		Set:    []config.HeaderValue{{Name: "X-Tenant", Value: "${tenant}"}},
		Add:    []config.HeaderValue{{Name: "Via", Value: "1.1 weir"}, {Name: "via", Value: "${tenant}"}},
	}}).Request
	var h http1.Head
	tr.AddTo(&h, tenantRequest(t, "", "acme"))
	got := string(h.Buf)
	if want := "X-Tenant: acme\r\nVia: 1.1 weir\r\nvia: acme\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	f := func(name string, want bool) {
		t.Helper()
		if got := tr.Drops([]byte(name)); got != want {
			t.Errorf("drops(%q) = %v", name, got)
		}
	}
	f("server", true)
	f("SERVER", true)
	f("x-gone", true)
	f("X-TENANT", true) // set replaces
	f("Via", false)     // add does not
	f("Serve", false)
	f("Serverx", false)
	f("", false)
	var none Fields
	none.AddTo(&h, nil)
	if none.Drops([]byte("server")) || string(h.Buf) != got {
		t.Error("a transform that says nothing does something")
	}
}

// TestSentMethodOfTheStar: OPTIONS * and upgrades keep their method.
func TestSentMethodOfTheStar(t *testing.T) {
	f := func(line string, upgrade bool, want string) {
		t.Helper()
		r, _ := request.Parse(testRules(t), new(tls.Conn), line+" HTTP/1.1\r\nHost: a\r\n\r\n")
		r.Upgrade = upgrade
		o := Outgoing{Route: compile(t, &config.Route{Rewrite: config.Rewrite{Method: "POST"}}), Request: r}
		if got := o.SentMethod(); got != want {
			t.Errorf("%s is sent as %s", line, got)
		}
	}
	f("OPTIONS *", false, "OPTIONS")
	f("OPTIONS /", false, "POST")
	f("GET /", true, "GET")
}

// TestFieldValue: the cache sees each field once, as the endpoint gets it.
func TestFieldValue(t *testing.T) {
	r, _ := request.Parse(testRules(t), new(tls.Conn), "GET / HTTP/1.1\r\nHost: a\r\nA: 1\r\nB: 1\r\nVia: 1\r\nX-Forwarded-Proto: x\r\n\r\n")
	o := Outgoing{Request: r, Visit: new(pool.Visit), Bill: new(policy.Bill), Route: compile(t, &config.Route{Request: config.Transform{
		Set: []config.HeaderValue{{Name: "B", Value: "2"}},
		Add: []config.HeaderValue{{Name: "A", Value: "2"}, {Name: "Via", Value: "2"}},
	}})}
	for name, values := range map[string][]string{"a": {"1", "2"}, "b": {"2"}, "c": nil, "via": {"1", "2"}, "host": {"a"}, "x-forwarded-proto": {"http"}} {
		for i, want := range append(values, "") {
			if got, ok := o.FieldValue(name, i); got != want || ok != (want != "") {
				t.Errorf("%s %d: %q, want %q", name, i, got, want)
			}
		}
	}
}
