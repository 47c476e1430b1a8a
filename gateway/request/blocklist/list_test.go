package blocklist

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"weir/gateway/request"
	"weir/internal/config"
	"weir/internal/telemetry"
	"weir/internal/usage"
	"weir/limiter"
	"weir/tls"
)

func rulesOf(t *testing.T, more, hashKey string) *request.Rules {
	t.Helper()
	c, err := config.Parse("test.yaml", []byte(`
listeners: [{name: web, address: "127.0.0.1:0"}]
routes: [{name: all, respond: {body: ok}}]
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:x-token"}, {name: net, from: "client_ip:24,56"}]
`+more), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.NewHasher([16]byte{}), telemetry.NewHub().ExpressionErrors())
	if err != nil {
		t.Fatal(err)
	}
	rules.AppendHash = usage.NewScheme(nil, nil, hashKey).AppendHash
	return rules
}

func requestFrom(rules *request.Rules, address, field string) *request.Request {
	from := &tls.Conn{Remote: netip.AddrPortFrom(netip.MustParseAddr(address), 1)}
	r, _ := request.Parse(rules, from, "GET /a/b HTTP/1.1\r\nHost: test.local\r\n"+field+"\r\n\r\n")
	return r
}

func listOf(t *testing.T, rules *request.Rules, pairs ...string) *List {
	t.Helper()
	var all []*Block
	for _, pair := range pairs {
		dimension, value, _ := strings.Cut(pair, "=")
		b, err := New(rules, dimension, value)
		if err == nil {
			b, err = Decode(b.Encode())
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	l := new(List)
	l.Set(all)
	return l
}

func (l *List) refuses(r *request.Request) bool { return cmp.Or(l.OfAddress(r), l.OfValues(r)) != nil }

func TestWhatABlockCovers(t *testing.T) {
	open, hidden := rulesOf(t, "", "k"), rulesOf(t, "usage: {hash: [ip], by: [ip]}", "k")
	for _, c := range []struct {
		block, address, field string
		want                  bool
	}{
		{"ip=203.0.113.0/24", "203.0.113.9", "", true},
		{"ip=203.0.113.0/24", "::ffff:203.0.113.9", "", true},
		{"ip=203.0.113.0/24", "203.0.114.9", "", false},
		{"ip=::ffff:203.0.113.9", "203.0.113.9", "", true},
		{"ip=203.0.113.9", "203.0.113.8", "", false},
		{"ip=2001:db8::", "2001:db8::5", "", true}, // as logs show it
		{"ip=2001:db8::", "2001:db8:0:1::5", "", false},
		{"net=203.0.113.9", "203.0.113.8", "", true},
		{"host=TEST.local", "192.0.2.1", "", true},
		{"path=/a/./%62", "192.0.2.1", "", true},
		{"method=get", "192.0.2.1", "", true},
		{"user=eve", "192.0.2.1", "X-User: eve", true},
		{"user=eve", "192.0.2.1", "X-User: Eve", false},
		{"token=s3cret", "192.0.2.1", "X-Token: s3cret", true},
		{"token=" + string(open.AppendHash(nil, "s3cret")), "192.0.2.1", "X-Token: s3cret", true},
		{"token=" + shortHash(open, "s3cret"), "192.0.2.1", "X-Token: other", false},
	} {
		for _, rules := range []*request.Rules{open, hidden} {
			l, r := listOf(t, rules, c.block), requestFrom(rules, c.address, cmp.Or(c.field, "Accept: */*"))
			if l.refuses(r) != c.want {
				t.Errorf("%+v, with ip secret: %t", c, rules == hidden)
			}
			r.Start = r.Start.Add(-8 * time.Hour) // the monotonic clock stood still while the machine slept
			l.All()[0].Until = time.Now()
			if l.refuses(r) {
				t.Errorf("%s outlasts its end", c.block)
			}
		}
	}
}

func TestSecretsStayHidden(t *testing.T) {
	rules, rotated := rulesOf(t, "usage: {hash: [ip], by: [ip]}", "k"), rulesOf(t, "", "another")
	byValue, byHash := listOf(t, rules, "token=s3cret", "ip=203.0.113.9"), listOf(t, rules, "token="+shortHash(rules, "s3cret"))
	for _, b := range byValue.All() {
		if text := fmt.Sprint(b.Encode(), b.View(rules)); strings.Contains(text, "s3cret") || strings.Contains(text, "203.0.113.9") {
			t.Errorf("in clear: %s", text)
		}
	}
	if !byValue.All()[0].Same(byHash.All()[0], rules) {
		t.Error("a value and its hash are different blocks")
	}
	if !byValue.refuses(requestFrom(rotated, "192.0.2.1", "X-Token: s3cret")) || len(byValue.Problems(rotated, time.Now())) > 0 {
		t.Error("a block by value depends on the hash key")
	}
	if len(byHash.Problems(rotated, time.Now())) != 1 {
		t.Error("a block by a hash of an earlier key is not reported")
	}
	if shown := listOf(t, rotated, "ip=203.0.113.9").All()[0].Shown(rules); shown != shortHash(rules, "203.0.113.9") {
		t.Errorf("a value that has become secret is shown as %s", shown)
	}
}

func TestLookupAllocatesNothing(t *testing.T) {
	rules := rulesOf(t, "", "k")
	pairs := []string{"token=a", "path=/x/*", "host=*.example.org"}
	for i := range Max / 2 {
		pairs = append(pairs, fmt.Sprintf("ip=10.%d.%d.0/24", i/256, i%256), fmt.Sprint("user=", i))
	}
	l, r := listOf(t, rules, pairs...), requestFrom(rules, "192.0.2.1", "X-User: eve\r\nX-Token: b")
	path, _ := rules.Lookup("path")
	r.SetDimension(path, "/In/Capitals;v=1/")
	if n := testing.AllocsPerRun(100, func() { l.refuses(r) }); n != 0 && !raceEnabled {
		t.Errorf("%v allocations", n)
	}
}

func TestBlocksMatchTheCallerDespiteCustomDimensions(t *testing.T) {
	c, err := config.Parse("test.yaml", []byte(`
listeners: [{name: web, address: "127.0.0.1:0"}]
routes: [{name: all, respond: {}, auth: {require: [key]}}]
dimensions:
  - {name: customer, from: "header:x-customer"}
  - {name: plan, from: "header:x-plan"}
  - {name: key_id, from: "header:x-id"}
`), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	rules, err := request.NewRules(c, limiter.NewHasher([16]byte{}), telemetry.NewHub().ExpressionErrors())
	if err != nil {
		t.Fatal(err)
	}
	rules.AppendHash = usage.NewScheme(nil, nil, "k").AppendHash
	byPassword := request.Caller{Name: "acme", Plan: "pro", Proof: request.ByPassword}
	for _, c := range []struct {
		block  string
		caller request.Caller
		want   bool
	}{
		{"customer=acme", byPassword, true},
		{"customer=sent", byPassword, true},
		{"customer=other", byPassword, false},
		{"plan=pro", byPassword, true},
		{"plan=acme", byPassword, false},
		{"key_id=0123456789ab", request.Caller{Name: "acme", KeyID: "0123456789ab", Proof: request.ByKey}, true},
	} {
		r := requestFrom(rules, "192.0.2.1", "X-Customer: sent")
		r.SetCaller(c.caller)
		if got := listOf(t, rules, c.block).refuses(r); got != c.want {
			t.Errorf("%s: got %v, want %v", c.block, got, c.want)
		}
	}
}
