package dns01

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/tests/servers"
)

var quiet = slog.New(slog.DiscardHandler)

func TestUpdatesAtKnot(t *testing.T) {
	knot := servers.StartKnot(t, "_acme-challenge.delegated CNAME proofs", "*.apps CNAME balancer.elsewhere.test.")
	o := Options{Nameserver: knot.Addr, KeyName: "Weir", KeySecret: servers.KnotSecret, CheckServers: []string{knot.Addr}}
	p := New(o, quiet)
	ctx := t.Context()
	for domain, name := range map[string]string{
		"a.b.weir.test":       "_acme-challenge.a.b.weir.test.",
		"delegated.weir.test": "proofs.weir.test.",
		"apps.weir.test":      "_acme-challenge.apps.weir.test.",
	} {
		if got := p.RecordName(ctx, domain); got != name {
			t.Fatalf("the record of %s is %s, want %s", domain, got, name)
		}
		records := []Record{{name, "one"}, {name, "two"}}
		if err := p.Publish(ctx, records); err != nil {
			t.Fatal(err)
		}
		p.Remove(ctx, records[:1])
		if got := knot.TXT(name); !slices.Equal(got, []string{"two"}) {
			t.Errorf("%s has %q", name, got)
		}
		if p.check(ctx, records[0]) == nil || p.check(ctx, records[1]) != nil {
			t.Errorf("the check of %s does not tell its values apart", name)
		}
	}
	o.KeyName = "unknown" // Knot 3.2 answers BADKEY, and 3.4 NOTAUTH.
	for name, want := range map[string]string{"a.weir.test.": "(BADKEY|NOTAUTH): check key_name", "a.elsewhere.test.": "has no zone"} {
		if err := New(o, quiet).Publish(ctx, []Record{{name, "one"}}); err == nil || !regexp.MustCompile(want).MatchString(err.Error()) {
			t.Errorf("%s: %v, want %s", name, err, want)
		}
	}
}

func TestCommand(t *testing.T) {
	t.Setenv("GATEWAY_SECRET", "inherited")
	calls := filepath.Join(t.TempDir(), "calls")
	p := New(Options{Command: []string{"sh", "-c", `echo "$@$GATEWAY_SECRET" >>"$0"; echo private >&2; [ "$1" = cleanup ]`, calls}}, quiet)
	p.lookupNS = nil
	records := []Record{{"_acme-challenge.weir.test.", "-value"}}
	if err := p.Publish(t.Context(), records); err == nil || strings.Contains(err.Error(), "private") {
		t.Errorf("a failed command gives the error %v", err)
	}
	p.Remove(t.Context(), records)
	const want = "present _acme-challenge.weir.test. -value\ncleanup _acme-challenge.weir.test. -value\n"
	if got, _ := os.ReadFile(calls); string(got) != want {
		t.Errorf("the calls are %q", got)
	}
}

func TestServersOfTheClosestZone(t *testing.T) {
	own := servers.StartKnot(t, "api CNAME cdn.test.", "_acme-challenge.api CNAME proofs")
	cdn := servers.StartKnot(t)
	addresses := map[string]string{"own.": own.Addr, "cdn.": cdn.Addr, "down.": "127.0.0.1:1"}
	p := New(Options{}, quiet)
	p.addressOf = func(host string) string { return addresses[host] }
	p.lookupNS = func(_ context.Context, name string) ([]*net.NS, error) {
		return map[string][]*net.NS{
			"api.weir.test.":  {{Host: "down."}, {Host: "cdn."}}, // as a resolver answers for a CNAME
			"api.other.test.": {{Host: "cdn."}},                  // which refuses the query
			"weir.test.":      {{Host: "down."}, {Host: "own."}},
			"test.":           {{Host: "down."}},
		}[name], nil
	}
	for name, want := range map[string][]string{
		"_acme-challenge.www.weir.test.":  {addresses["down."], own.Addr},
		"_acme-challenge.api.weir.test.":  {addresses["down."], own.Addr},
		"_acme-challenge.api.other.test.": {addresses["down."]},
	} {
		if got := p.serversOf(t.Context(), name); !slices.Equal(got, want) {
			t.Errorf("the servers of %s are %q, want %q", name, got, want)
		}
	}
	if got := p.RecordName(t.Context(), "api.weir.test"); got != "proofs.weir.test." {
		t.Errorf("the record of a host that is a CNAME is %s", got)
	}
}
