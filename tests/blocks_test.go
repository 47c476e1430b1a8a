package tests

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// gets returns the status and the reason of a request that a trusted proxy forwards for client.
func (w *weir) gets(path, client string, fields ...string) string {
	w.t.Helper()
	resp, _ := fetch(w.t, "GET", w.url(path), "", append(fields, "X-Forwarded-For: "+client)...)
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", reasonOf(resp)))
}

func (w *weir) expectGets(want, path, client string, fields ...string) {
	w.t.Helper()
	if got := w.gets(path, client, fields...); got != want {
		w.t.Errorf("%s from %s with %q: %s, want %s", path, client, fields, got, want)
	}
}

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
	w := startWeir(t, blockingGateway+plannedCustomer("acme", ""), nil)
	for client, want := range map[string]string{
		"10.1.2.3": "200", "::ffff:10.1.2.3": "200", "2001:db8::1": "200",
		"10.9.0.1": "403 blocked", "198.51.100.1": "403 blocked", "10.1.2.3, 198.51.100.1": "403 blocked",
	} {
		w.expectGets(want, "/office", client)
	}
	w.expectGets("403 blocked", "/", "192.0.2.1")
	w.ctl(t, "explain GET /office --remote 10.9.0.1", 0, "is not allowed on this route")
	w.ctl(t, "explain GET / --remote 192.0.2.1", 0, "is not allowed on this listener")
	for range 3 {
		w.expectGets("200", "/limited", "10.1.2.3")
	}
	w.ctl(t, "explain GET /limited --remote 10.1.2.3", 0, "unlimited")
	resp, body := fetch(t, "GET", w.url("/limited"), "", "X-Forwarded-For: 2001:db8::1")
	if resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") != "" || strings.Contains(body, "retry_after") {
		t.Errorf("a limit of 0: %d %v %s", resp.StatusCode, resp.Header, body)
	}
}

func TestBlocks(t *testing.T) {
	t.Parallel()
	w := startWeir(t, blockingGateway+plannedCustomer("acme", ""), nil)
	const someone = "198.51.100.1"

	// A range, before any proof. The caller learns nothing of the note.
	w.ctl(t, "block ip=203.0.113.0/24 --for 1h --note scraper", 0, "blocked ip=203.0.113.0/24 until")
	w.expectGets("403 blocked", "/paid", "::ffff:203.0.113.9")
	w.expectGets("200", "/", "203.0.114.9")
	if resp, body := fetch(t, "GET", w.url("/"), "", "X-Forwarded-For: 203.0.113.9"); strings.Contains(fmt.Sprint(resp.Header, body), "scraper") {
		t.Errorf("the note: %v %s", resp.Header, body)
	}
	w.ctl(t, "explain GET / --remote 203.0.113.9", 0, "ip=203.0.113.0/24 until", "scraper", "blocked: 403")
	w.ctl(t, "check --key x -m ip=203.0.113.9", 1, "ip=203.0.113.0/24 until")
	w.ctl(t, "unblock ip=203.0.113.9", 1, "part of the blocked range 203.0.113.0/24")
	w.ctl(t, "block ip=203.0.113.9/2", 1, "has host bits set")
	w.ctl(t, "block usr=eve", 1, "there is no dimension")
	w.ctl(t, "block user=eve --for -1h", 1, "must expire in the future")

	// A customer, and a secret by its value and by the hash that outputs show.
	w.ctl(t, "block key_id=acme", 1, "is an API key")
	w.expectGets("200", "/", someone, "X-Token: second-secret")
	_, busiest := w.admin("GET", "/api/v1/keys", "")
	hash := regexp.MustCompile(`#[0-9a-f]{12}`).FindString(busiest)
	w.ctl(t, "block token=first-secret", 0, "blocked token=#")
	w.api("POST", "/api/v1/blocks", fmt.Sprintf(`{"dimension": "token", "value": %q}`, hash), http.StatusCreated)
	w.stop()
	w = w.again()
	w.expectGets("403 blocked", "/", someone, "X-Token: first-secret")
	w.expectGets("403 blocked", "/", someone, "X-Token: second-secret")
	w.expectGets("200", "/", someone, "X-Token: third-secret")
	_, list := w.admin("GET", "/api/v1/blocks", "")
	_, history := w.admin("GET", "/api/v1/changes", "")
	stored, err := os.ReadFile(w.dataFile("control.db"))
	noError(t, err)
	if strings.Contains(list+history+string(stored)+w.log.String(), "first-secret") || !strings.Contains(history, "ip=203.0.113.0/24") {
		t.Errorf("the secret is in clear, or the history lacks the range:\n%s\n%s", list, history)
	}
	w.ctl(t, "unblock token=second-secret", 0, "unblocked token="+hash)
	w.expectGets("200", "/", someone, "X-Token: second-secret")

	// Undo.
	w.ctl(t, "changes revert 1", 0)
	w.expectGets("200", "/", "203.0.113.9")
	w.ctl(t, "changes restore 1", 0)
	w.expectGets("403 blocked", "/", "203.0.113.9")
	w.expectGets("200", "/", someone, "X-Token: first-secret")

	// A block ends without a commit.
	w.ctl(t, "block user=eve --for 3s", 0)
	w.expectGets("403 blocked", "/", someone, "X-User: eve")
	eventually(t, 10*time.Second, "the block ends", func() bool { return w.gets("/", someone, "X-User: eve") == "200" })

	// Its dimension leaves the file.
	w.ctl(t, "block user=eve", 0)
	w.rewrite(t, "name: user,", "name: person,")
	w.ctl(t, "reload", 0)
	w.ctl(t, "blocks", 0, "has no effect on this gateway")
	eventually(t, 20*time.Second, "the alert", w.alertsShow("blocks_inactive"))
	w.ctl(t, "unblock user=eve", 0)
}

func TestBlocksWarnOfWhatTheyMiss(t *testing.T) {
	t.Parallel()
	w := startWeir(t, blockingGateway+plannedCustomer("acme", ""), nil)
	w.ctl(t, "block method=DELTE", 0, "not a common HTTP method")
	w.ctl(t, "check --key x", 0)
	w.ctl(t, "block ip=203.0.113.9", 0, "some recent checks had no `ip`")
	w.apiShows("GET", "api-keys?customer=", "", 400, "customer parameter is empty")
}

// TestBlocksEndStreams blocks a range and a secret value on a route without auth.
func TestBlocksEndStreams(t *testing.T) {
	t.Parallel()
	uploading := make(chan struct{})
	w := startWeir(t, authBase+`
trusted_proxies: [127.0.0.0/8]
dimensions: [{name: token, from: "header:x-token"}]
routes: [{name: all, pool: up}]
`, map[string]string{"up": serve(t, endless(uploading)).addr})
	ending := append(w.openStreams(t, "X-Forwarded-For: 203.0.113.9"), w.openStreams(t, "X-Token: stolen")...)
	staying := w.openStreams(t, "X-Forwarded-For: 198.51.100.1", "X-Token: honest")
	upload := dial(t, w.addr("web"))
	noError(t, upload.send("POST / HTTP/1.1\r\nHost: a\r\nX-Token: stolen\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"))
	<-uploading

	w.ctl(t, "block ip=203.0.113.0/24", 0)
	w.ctl(t, "block token=stolen", 0)
	if got := upload.read(patience(10*time.Second), false); got.status != http.StatusForbidden {
		t.Errorf("the upload got %d, %v", got.status, got.err)
	}
	eventually(t, 5*time.Second, "the log says why", func() bool { return strings.Count(w.log.String(), `"ended":"blocked"`) == len(ending)+1 })
	expectEnds(t, ending, staying)
}

func TestBlocksHoldInAFleet(t *testing.T) {
	t.Parallel()
	config := strings.Replace(fleetConfig, "respond: {body: ok}", "respond: {body: ok}, auth: {require: [key]}", 1)
	f := startFleetWithKeys(t, config+"customers:\n"+strings.Replace(plannedCustomer("acmes-key", ""), "acmes-key", "acme", 1))
	everywhere := func(want string) {
		t.Helper()
		for _, w := range f.nodes {
			eventually(t, 10*time.Second, want, func() bool { return w.gets("/", "198.51.100.1", "X-Api-Key: acmes-key") == want })
		}
	}
	everywhere("200")
	f.nodes[0].ctl(t, "block customer=acme", 0)
	everywhere("403 blocked")
	f.nodes[1].ctl(t, "check --customer acme", 1, "customer=acme with no expiry")
	f.nodes[2].ctl(t, "unblock customer=acme", 0)
	everywhere("200")
}

// testdata/blocks-1 is the data directory of a gateway with this hash key, after weir block in each of its forms.
func TestStoredBlocksOfFormat1(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	noError(t, os.CopyFS(data, os.DirFS("testdata/blocks-1")))
	config := strings.Replace(blockingGateway, "data_dir: data", fmt.Sprintf("name: g1, data_dir: %q", data), 1)
	w := startWeir(t, config+"usage: {hash_key: the-key-of-the-stored-blocks-0123456789}\n", nil)
	w.expectGets("403 blocked", "/", "203.0.113.9")
	for field, want := range map[string]string{
		"X-User: eve": "403 blocked", "X-Token: by-value": "403 blocked", "X-Token: by-hash": "403 blocked", "X-User: past": "200",
	} {
		w.expectGets(want, "/", "198.51.100.1", field)
	}
}
