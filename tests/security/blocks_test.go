package security

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

const blockingGateway = `
node: {data_dir: data}
admin: {address: "@admin"}
alerts: {after: 0s}
trusted_proxies: [127.0.0.0/8]
listeners: [{name: web, address: "@web", deny: [192.0.2.0/24]}]
dimensions: [{name: user, from: "header:x-user"}, {name: token, from: "header:x-token"}]
routes:
  - {name: office, match: {path: /office}, respond: {body: ok}, allow: [10.0.0.0/8, "2001:db8::/32"], deny: [10.9.0.0/16]}
  - {name: paid, match: {path: /paid}, respond: {body: ok}, auth: {require: [key]}}
  - {name: limited, match: {path: /limited}, respond: {body: ok}}
  - {name: all, respond: {body: ok}}
policies:
  - {name: seen, dimensions: [token], limit: 1000}
  - name: strict
    routes: [limited]
    dimensions: [ip]
    limit: 1
    window: 1h
    overrides: [{when: 'cidr(ip, "10.0.0.0/8")', limit: unlimited}, {when: 'cidr(ip, "2001:db8::/32")', limit: 0}]
customers:
`

func TestAddressRanges(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, blockingGateway+fixtures.PlannedCustomer("acme", ""), nil)
	for client, want := range map[string]string{
		"10.1.2.3": "200", "::ffff:10.1.2.3": "200", "2001:db8::1": "200",
		"10.9.0.1": "403 blocked", "198.51.100.1": "403 blocked", "10.1.2.3, 198.51.100.1": "403 blocked",
	} {
		w.ExpectGets(want, "/office", client)
	}
	w.ExpectGets("403 blocked", "/", "192.0.2.1")
	w.Ctl(t, "explain GET /office --remote 10.9.0.1", 0, "is not allowed on this route")
	w.Ctl(t, "explain GET / --remote 192.0.2.1", 0, "is not allowed on this listener")
	for range 3 {
		w.ExpectGets("200", "/limited", "10.1.2.3")
	}
	w.Ctl(t, "explain GET /limited --remote 10.1.2.3", 0, "unlimited")
	resp, body := harness.Fetch(t, "GET", w.URL("/limited"), "", "X-Forwarded-For: 2001:db8::1")
	if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") != "" || strings.Contains(body, "retry_after") {
		t.Errorf("a limit of 0: %d %v %s", resp.StatusCode, resp.Header, body)
	}
}

func TestBlocks(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, blockingGateway+fixtures.PlannedCustomer("acme", ""), nil)
	const someone = "198.51.100.1"

	// A range, before any proof. The caller learns nothing of the note.
	w.Ctl(t, "block ip=203.0.113.0/24 --for 1h --note scraper", 0, "blocked ip=203.0.113.0/24 until")
	w.ExpectGets("403 blocked", "/paid", "::ffff:203.0.113.9")
	w.ExpectGets("200", "/", "203.0.114.9")
	if resp, body := harness.Fetch(t, "GET", w.URL("/"), "", "X-Forwarded-For: 203.0.113.9"); strings.Contains(fmt.Sprint(resp.Header, body), "scraper") {
		t.Errorf("the note: %v %s", resp.Header, body)
	}
	w.Ctl(t, "explain GET / --remote 203.0.113.9", 0, "ip=203.0.113.0/24 until", "scraper", "blocked: 403")
	w.Ctl(t, "check --key x -m ip=203.0.113.9", 1, "ip=203.0.113.0/24 until")
	w.Ctl(t, "unblock ip=203.0.113.9", 1, "part of the blocked range 203.0.113.0/24")
	w.Ctl(t, "block ip=203.0.113.9/2", 1, "has host bits set")
	w.Ctl(t, "block usr=eve", 1, "there is no dimension")
	w.Ctl(t, "block user=eve --for -1h", 1, "must expire in the future")

	// A customer, and a secret by its value and by the hash that outputs show.
	w.Ctl(t, "block key_id=acme", 1, "is an API key")
	w.ExpectGets("200", "/", someone, "X-Token: second-secret")
	_, busiest := w.Admin("GET", "/api/v1/keys", "")
	hash := regexp.MustCompile(`#[0-9a-f]{12}`).FindString(busiest)
	w.Ctl(t, "block token=first-secret", 0, "blocked token=#")
	w.API("POST", "/api/v1/blocks", fmt.Sprintf(`{"dimension": "token", "value": %q}`, hash), http.StatusCreated)
	w.Stop()
	w = w.Again()
	w.ExpectGets("403 blocked", "/", someone, "X-Token: first-secret")
	w.ExpectGets("403 blocked", "/", someone, "X-Token: second-secret")
	w.ExpectGets("200", "/", someone, "X-Token: third-secret")
	_, list := w.Admin("GET", "/api/v1/blocks", "")
	_, history := w.Admin("GET", "/api/v1/changes", "")
	stored, err := os.ReadFile(w.DataFile("control.db"))
	harness.NoError(t, err)
	if strings.Contains(list+history+string(stored)+w.Log.String(), "first-secret") || !strings.Contains(history, "ip=203.0.113.0/24") {
		t.Errorf("the secret is in clear, or the history lacks the range:\n%s\n%s", list, history)
	}
	w.Ctl(t, "unblock token=second-secret", 0, "unblocked token="+hash)
	w.ExpectGets("200", "/", someone, "X-Token: second-secret")

	// Undo.
	w.Ctl(t, "changes revert 1", 0)
	w.ExpectGets("200", "/", "203.0.113.9")
	w.Ctl(t, "changes restore 1", 0)
	w.ExpectGets("403 blocked", "/", "203.0.113.9")
	w.ExpectGets("200", "/", someone, "X-Token: first-secret")

	// A block ends without a commit.
	w.Ctl(t, "block user=eve --for 3s", 0)
	w.ExpectGets("403 blocked", "/", someone, "X-User: eve")
	harness.Eventually(t, 10*time.Second, "the block ends", func() bool { return w.Gets("/", someone, "X-User: eve") == "200" })

	// Its dimension leaves the file.
	w.Ctl(t, "block user=eve", 0)
	w.Rewrite(t, "name: user,", "name: person,")
	w.Ctl(t, "reload", 0)
	w.Ctl(t, "blocks", 0, "has no effect on this gateway")
	harness.Eventually(t, 20*time.Second, "the alert", w.AlertsShow("blocks_inactive"))
	w.Ctl(t, "unblock user=eve", 0)
}

func TestBlocksWarnOfWhatTheyMiss(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, blockingGateway+fixtures.PlannedCustomer("acme", ""), nil)
	w.Ctl(t, "block method=DELTE", 0, "not a common HTTP method")
	w.Ctl(t, "check --key x", 0)
	w.Ctl(t, "block ip=203.0.113.9", 0, "some recent checks had no `ip`")
	w.APIShows("GET", "api-keys?customer=", "", 400, "customer parameter is empty")
}

// TestBlocksEndStreams blocks a range and a secret value on a route without auth.
func TestBlocksEndStreams(t *testing.T) {
	t.Parallel()
	uploading := make(chan struct{})
	w := harness.Start(t, authBase+`
trusted_proxies: [127.0.0.0/8]
dimensions: [{name: token, from: "header:x-token"}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": harness.Serve(t, harness.Endless(uploading)).Addr})
	ending := append(w.OpenStreams(t, "X-Forwarded-For: 203.0.113.9"), w.OpenStreams(t, "X-Token: stolen")...)
	staying := w.OpenStreams(t, "X-Forwarded-For: 198.51.100.1", "X-Token: honest")
	upload := harness.Dial(t, w.Addr("web"))
	harness.NoError(t, upload.Send("POST / HTTP/1.1\r\nHost: a\r\nX-Token: stolen\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"))
	<-uploading

	w.Ctl(t, "block ip=203.0.113.0/24", 0)
	w.Ctl(t, "block token=stolen", 0)
	if got := upload.Read(harness.Patience(10*time.Second), false); got.Status != http.StatusForbidden {
		t.Errorf("the upload got %d, %v", got.Status, got.Err)
	}
	harness.Eventually(t, 5*time.Second, "the log says why", func() bool { return strings.Count(w.Log.String(), `"ended":"blocked"`) == len(ending)+1 })
	harness.ExpectEnds(t, ending, staying)
}

func TestBlocksHoldInAFleet(t *testing.T) {
	t.Parallel()
	config := strings.Replace(harness.FleetConfig, "respond: {body: ok}", "respond: {body: ok}, auth: {require: [key]}", 1)
	f := harness.StartFleetWithKeys(t, config+"customers:\n"+strings.Replace(fixtures.PlannedCustomer("acmes-key", ""), "acmes-key", "acme", 1))
	everywhere := func(want string) {
		t.Helper()
		for _, w := range f.Nodes {
			harness.Eventually(t, 10*time.Second, want, func() bool { return w.Gets("/", "198.51.100.1", "X-Api-Key: acmes-key") == want })
		}
	}
	everywhere("200")
	f.Nodes[0].Ctl(t, "block customer=acme", 0)
	everywhere("403 blocked")
	f.Nodes[1].Ctl(t, "check --customer acme", 1, "customer=acme with no expiry")
	f.Nodes[2].Ctl(t, "unblock customer=acme", 0)
	everywhere("200")
}

// testdata/blocks-1 is the data directory of a gateway with this hash key, after weir block in each of its forms.
func TestStoredBlocksOfFormat1(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	harness.NoError(t, os.CopyFS(data, os.DirFS("testdata/blocks-1")))
	config := strings.Replace(blockingGateway, "data_dir: data", fmt.Sprintf("name: g1, data_dir: %q", data), 1)
	w := harness.Start(t, config+"usage: {hash_key: the-key-of-the-stored-blocks-0123456789}\n", nil)
	w.ExpectGets("403 blocked", "/", "203.0.113.9")
	for field, want := range map[string]string{
		"X-User: eve": "403 blocked", "X-Token: by-value": "403 blocked", "X-Token: by-hash": "403 blocked", "X-User: past": "200",
	} {
		w.ExpectGets(want, "/", "198.51.100.1", field)
	}
}
