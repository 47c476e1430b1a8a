package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/internal/config/addrlist"
)

func TestRoutesShareALongAddressList(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("OFFICE", "192.0.2.7")
	var addresses []string
	for i := range addrlist.MaxShown + 1 {
		addresses = append(addresses, fmt.Sprintf("10.0.%d.%d", i>>8, i&255))
	}
	routes := func(list string) string {
		return doorBase + fmt.Sprintf("routes:\n- {name: a, match: {path: /a}, pool: p, deny: [%s, '${OFFICE}']}\n- {name: b, pool: p, deny: [%[1]s, '${OFFICE}']}", list)
	}
	inline := folder{"main.yaml": routes(strings.Join(addresses, ","))}.mustLoad(t)
	c := folder{"main.yaml": routes("'file:l.txt'"), "l.txt": strings.Join(addresses, "\n")}.mustLoad(t)
	if c.Routes[0].Deny != c.Routes[1].Deny {
		t.Error("each route has its own copy")
	}
	if c.Hash() != inline.Hash() || !slices.Equal(*c.Routes[0].Deny, *inline.Routes[0].Deny) {
		t.Error("the file does not mean the same as its addresses")
	}
	settings, _ := c.Settings()
	settings = slices.DeleteFunc(settings, func(s Setting) bool { return !strings.HasPrefix(s.Key, "routes[1].deny") })
	const want = "[{routes[1].deny[0] file:l.txt main.yaml:5 } {routes[1].deny[1] ${OFFICE} main.yaml:5 ${OFFICE} }]"
	if got := fmt.Sprint(settings); got != want {
		t.Errorf("got %.300s, want %s", got, want)
	}

	review, err := Source{Name: "main.yaml"}.LoadForReview(nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := review.References[fmt.Sprintf("routes[1].deny[%d]", len(addresses))].Shown; got != "${OFFICE}" || len(review.References) != 2 {
		t.Errorf("the references are %v", review.References)
	}
}

func TestTrustedProxiesFromAFile(t *testing.T) {
	t.Chdir(t.TempDir())
	text := doorBase + routeA + "trusted_proxies: [10.0.0.0/8, 192.0.2.1, 'file:cdn.txt']"
	c := folder{"main.yaml": text, "cdn.txt": "198.51.100.0/24\n2001:db8::1 # a single address\n"}.mustLoad(t)
	limits, err := ParseLimits([]Source{{Name: "main.yaml", Text: []byte(text)}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, conf := range []*Config{c, limits} {
		if got := fmt.Sprint(conf.Trusted()); got != "[10.0.0.0/8 192.0.2.1/32 198.51.100.0/24 2001:db8::1/128]" {
			t.Errorf("the trusted proxies are %s", got)
		}
	}
}

func TestFileInAnotherFormatGetsOneError(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{
		"{\n" + strings.Repeat("  \"10.0.0.1\",\n", 514) + "}",
		strings.Repeat("deny 10.0.0.1;\n", 516),
		strings.Repeat("10.0.0.1,scanner\n", 516),
		strings.Repeat("\x1f\x8b\x00\n", 516),
	} {
		_, err := folder{
			"main.yaml": doorBase + "trusted_proxies: ['file:l.txt']\nroutes: [{name: a, pool: p, deny: ['file:l.txt']}]",
			"l.txt":     text,
		}.load(t)
		if faults, _ := errors.AsType[Faults](err); len(faults) != 1 || faults[0].File != "l.txt" {
			t.Errorf("%.20q: got %.500v", text, err)
		}
	}
}
