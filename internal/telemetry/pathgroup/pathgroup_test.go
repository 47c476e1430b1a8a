package pathgroup

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func busy(t *Table, method, path string) (g *Group) {
	for range leastHits {
		g = t.Find(1, method, path)
	}
	return g
}

func TestNames(t *testing.T) {
	for path, want := range map[string]string{
		"/":                                       "",
		"/checkout":                               "",
		"/api/v1/order-items":                     "",
		"/v1.2/getUserNotificationSettings":       "",
		"/oauth2/token":                           "",
		"/healthcheck":                            "",
		"/wp-login.php":                           "",
		"/.well-known/openid-configuration":       "",
		"/google.pubsub.v1.Publisher/GetTopic":    "",
		"/api//orders/":                           "/api/orders",
		"/api/orders/17":                          "/api/orders/*",
		"/users/17/orders":                        "/users/*/orders",
		"/a/b/c/d/e/f":                            "/a/b/c/d/*",
		"/static/app.3f9a1c.js":                   "/static/*.js",
		"/blog/how-we-fixed-it":                   "/blog/*",
		"/orders/order-4567":                      "/orders/*",
		"/users/ann@example.com":                  "/users/*",
		"/files/%C3%A4":                           "/files/*",
		"/x/<script>":                             "/x/*",
		"/bot12345:AAF/sendMessage":               "/*/sendMessage",
		"/o/e58ed763-928c-4155-bee9-fdbaaadc15f6": "/o/*",
	} {
		if want == "" {
			want = path
		}
		if got := busy(new(Table), "GET", path).Name; got != "GET "+want {
			t.Errorf("%s is in %q, want GET %s", path, got, want)
		}
	}
	if got := busy(new(Table), "SECRET", "/").Name; got != "OTHER /" {
		t.Errorf("an unknown method gives %q, want OTHER /", got)
	}
}

const lower = "abcdefghijklmnopqrstuvwxyz"

func TestTokensDontShow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	upper := strings.ToUpper(lower)
	for _, alphabet := range []string{lower, upper, "0123456789abcdef", lower + "0123456789", lower + upper + "0123456789-_"} {
		for _, length := range []int{16, 22, 32} {
			shown := 0
			for range 10000 {
				token := make([]byte, length)
				for i := range token {
					token[i] = alphabet[random.IntN(len(alphabet))]
				}
				if collapse(string(token)) != "*" {
					shown++
				}
			}
			if shown > 10 {
				t.Errorf("%d of 10000 tokens with %d of %q show, want at most 10", shown, length, alphabet)
			}
		}
	}
}

// word returns another pronounceable word for each n.
func word(n int) (w string) {
	for range 4 {
		w += lower[n%26:n%26+1] + "a"
		n /= 26
	}
	return w
}

func TestRarePathsCountInTheirParent(t *testing.T) {
	var table Table
	for i := range 5000 {
		if got := table.Find(1, "GET", "/api/users/"+word(i)).Name; i >= leastHits && got != "GET /api/users/*" {
			t.Fatalf("user %d is in %q, want GET /api/users/*", i, got)
		}
	}
}

func TestScannerCrowdsOutNoBusyGroup(t *testing.T) {
	var table Table
	scanned := 0
	for round := range 100 {
		for range 300 {
			scanned++
			busy(&table, "GET", "/"+word(scanned))
		}
		for i := range 30 {
			path := "/shop/" + word(i)
			if got := table.Find(1, "GET", path).Name; round > 20 && got != "GET "+path {
				t.Fatalf("in round %d, %s is in %q", round, path, got)
			}
			busy(&table, "GET", path)
		}
		if round%30 == 0 {
			table.Fade()
		}
	}
}

func TestIdleGroupsFade(t *testing.T) {
	var table Table
	busy(&table, "GET", "/old")
	for range 3 {
		table.Fade()
	}
	if got := table.Find(1, "GET", "/old"); got != Other {
		t.Errorf("an idle path is still in %q", got.Name)
	}
}

func TestIDsAreTheSameAtAllGateways(t *testing.T) {
	var table Table
	own, other := busy(&table, "GET", "/orders/1"), busy(new(Table), "GET", "/orders/2")
	if own.ID != other.ID || table.Find(2, "GET", "/orders/1") == own || busy(&table, "PUT", "/orders/1").ID == own.ID {
		t.Errorf("got %v and %v, want the same ID, and others for another route or method", own, other)
	}
	path := fmt.Sprint("/orders/", 3)
	if n := testing.AllocsPerRun(10, func() { table.Find(1, "GET", path) }); n > 0 {
		t.Errorf("a known group takes %v allocations", n)
	}
}

func TestPattern(t *testing.T) {
	for paths, want := range map[[2]string]bool{
		{"/reports/1", "/reports/1002/"}:                                        true,
		{"/reports/1/pdf", "/reports/0b5e7c1a-93f2-4d6e-8a41-5c2f9d7e3b60/pdf"}: true,
		{"/reports/1", "/orders/1"}:                                             false,
		{"/reports/1", "/reports"}:                                              false,
		{"/api/v1/shops/1/cart", "/api/v1/shops/1/help"}:                        false,
	} {
		if got := Pattern(paths[0]) == Pattern(paths[1]); got != want {
			t.Errorf("%v have one pattern: got %v, want %v", paths, got, want)
		}
	}
}
