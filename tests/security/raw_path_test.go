package security

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"weir/internal/base/need"
	"weir/tests/harness"
)

const rawPathKey = "the-key-of-acme-0123456789"

var rawPathConfig = harness.Base + fmt.Sprintf(`
trusted_proxies: [127.0.0.1/32]
listeners: [{name: web, address: "@web"}, {name: ask, address: "@ask", decide: traefik}, {name: inside, address: "@inside"}]
pools: [{name: app, endpoints: [{address: "@up"}]}]
customers: [{name: acme, keys: [{sha256: %x}]}]
routes:
  - {name: secret, match: {path: /files/secret/*}, pool: app, auth: {require: [key]}}
  - {name: office, match: {path: /files/office/*}, pool: app, allow: [192.0.2.0/24]}
  - {name: closed, match: {path: /files/closed/*}, respond: {status: 403}}
  - {name: export, match: {path: /files/export/*}, pool: app}
  - {name: paused, match: {path: /files/paused/*}, pool: app}
  - {name: tied, match: {path: /files/tied/*, listeners: [inside]}, pool: app}
  - {name: delete, match: {path: /files/kept/*, methods: [DELETE]}, pool: app, auth: {require: [key]}}
  - {name: files, match: {path: /files/*}, pool: app, raw_path: true}
  - {name: counted, match: {path: /counted/*}, pool: app, raw_path: true}
  - {name: cached, match: {path: /cached/*}, pool: app, raw_path: true, cache: {enabled: true, ttl: 1h}}
  - {name: rest, pool: app}
policies:
  - {name: exports, routes: [export], limit: 1000, window: 1h}
  - {name: once, routes: [counted], dimensions: [path], limit: 1, window: 1h}
`, sha256.Sum256([]byte(rawPathKey)))

// startRawPaths starts a gateway whose endpoint answers with the target that it received, even if net/http would refuse that.
func startRawPaths(t *testing.T) *harness.Weir {
	l := harness.ListenFree(t)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			head := make([]byte, 4096)
			if n, _ := c.Read(head); n > 0 {
				target := strings.Fields(string(head[:n]))[1]
				fmt.Fprintf(c, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(target), target)
			}
			c.Close()
		}
	}()
	return harness.Start(t, rawPathConfig, map[string]string{"up": l.Addr().String()})
}

func getRaw(t *testing.T, w *harness.Weir, listener, target, fields string) *harness.Response {
	t.Helper()
	return harness.Dial(t, w.Addr(listener)).Ask("GET " + target + " HTTP/1.1\r\nHost: a.test\r\n" + fields + "\r\n")
}

// describedStatus returns the status that a call of the admin API predicts for a request.
func describedStatus(t *testing.T, w *harness.Weir, path string, question map[string]any) int {
	t.Helper()
	body, _ := json.Marshal(question)
	_, text := w.Admin("POST", path, string(body))
	answer := struct{ Status int }{Status: 200}
	if err := json.Unmarshal([]byte(text), &answer); err != nil {
		t.Fatalf("%s answers %s", path, text)
	}
	return answer.Status
}

func TestRawPathAtEveryEntrance(t *testing.T) {
	t.Parallel()
	w := startRawPaths(t)
	for _, block := range []string{`{"dimension":"path","value":"/files/banned/*"}`, `{"dimension":"route","value":"paused"}`} {
		if status, answer := w.Admin("POST", "/api/v1/blocks", block); status >= 300 {
			t.Fatalf("%s: %d %s", block, status, answer)
		}
	}
	f := func(want int, key string, targets ...string) {
		t.Helper()
		fields, headers := "", map[string]string{}
		if key != "" {
			fields, headers["X-Api-Key"] = "X-Api-Key: "+key+"\r\n", key
		}
		for _, target := range targets {
			resp := getRaw(t, w, "web", target, fields)
			if resp.Status == 200 && string(resp.Body) != target {
				t.Errorf("%s arrived as %s", target, resp.Body)
			}
			described := "X-Forwarded-Method: GET\r\nX-Forwarded-Host: a.test\r\nX-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Uri: " + target + "\r\n"
			metadata := map[string]string{"endpoint": target, "method": "GET", "ip": "127.0.0.1"}
			for entrance, got := range map[string]int{
				"the listener": resp.Status,
				"forward auth": getRaw(t, w, "ask", "/", described+fields).Status,
				"a check":      describedStatus(t, w, "/api/v1/check", map[string]any{"metadata": metadata, "headers": headers}),
				"explain":      describedStatus(t, w, "/api/v1/explain", map[string]any{"url": "http://a.test" + target, "headers": headers}),
			} {
				if got != want {
					t.Errorf("%s: %s answers %d, want %d", target, entrance, got, want)
				}
			}
		}
	}
	f(200, "", "/files/./a", "/files//a//", "/files/a/../b", "/files/a%2fb%2F", "/files/CORP%5Cuser", `/files/a\b`,
		"/files/100%", "/files/%zz?a=%", "/files/%7e%c3%BC", "/files/a/%2e%2E/b", "/files/a/..;/b", "/files/a/..%2Fb")

	guarded := []string{"/files/./secret/a", "/files/%2e/secret/a", "/files/secret%5Ca", `/files/secret\a`, "/files/./SECRET;v=1/a"}
	f(401, "", guarded...)
	f(200, rawPathKey, guarded...)

	f(403, "", "/files/./office/a", "/files/closed%5Ca", "/files/./export/a", "/files/./paused/a")
	f(403, "", "/files/./banned/a", "/files/banned%5Ca", "/files/a/../banned/b", "/files/banned/../b")
	f(403, "", "/files/a/../secret/b", "/files/a%2Fb/../secret/c", "/files/a/..;/secret/b", "/files/..%5Ca", "/files/../../a")
	f(403, "", "/counted/a/../b")
	f(404, "", "/files/./tied/a", "/files/tied%5Ca")
	f(400, "", "/rest/a%5Cb", "/rest/100%", "/files/secret/a%5Cb", "/rest/a%2Fb")

	for _, target := range []string{"/files/a%00", "/files/%%32%65"} {
		if resp := getRaw(t, w, "web", target, ""); resp.Status != 400 {
			t.Errorf("%s, which no route accepts, got %d", target, resp.Status)
		}
	}
	if resp := getRaw(t, w, "web", "/rest/a/../b", ""); string(resp.Body) != "/rest/b" {
		t.Errorf("an ordinary route sent %d %s", resp.Status, resp.Body)
	}
	described := "X-Forwarded-Method: GET\r\nX-Forwarded-Host: a.test\r\nX-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Uri: /files/secret/../a\r\n"
	if resp := getRaw(t, w, "ask", "/", described); resp.Status != 400 {
		t.Errorf("forward auth answers %d to dot segments on an ordinary route", resp.Status)
	}
	if resp := getRaw(t, w, "web", "/files/./kept/a", "X-HTTP-Method-Override: DELETE\r\n"); resp.Status != 401 {
		t.Errorf("a method override got %d", resp.Status)
	}
	withoutCredential := map[string]any{"key": "a", "metadata": map[string]string{"endpoint": "/rest/a%5Cb"}}
	if got := describedStatus(t, w, "/api/v1/check", withoutCredential); got != 400 {
		t.Errorf("a check without a credential answers %d to a backslash on an ordinary route", got)
	}
}

func TestRawPathSpellingsShareALimit(t *testing.T) {
	t.Parallel()
	w := startRawPaths(t)
	want := http.StatusOK
	for _, target := range []string{"/counted/a/b", "/counted/./a/b", "/counted/a%5Cb", "/counted/a%2F.%2Fb"} {
		if got := getRaw(t, w, "web", target, "").Status; got != want {
			harness.WrongCount(t, "%s: %d, want %d", target, got, want)
		}
		want = http.StatusTooManyRequests
	}
}

func TestRawPathsAreCachedApart(t *testing.T) {
	t.Parallel()
	w := startRawPaths(t)
	targets := []string{"/cached/a/b", "/cached/a/./b", "/cached/a/c/../b", "/cached/a%5Cb", "/cached/a%5cb", `/cached/a\b`,
		"/cached/a%2Fb", "/cached/%", "/cached/%25"}
	round := func(wantsHit bool, targets ...string) {
		t.Helper()
		for _, target := range targets {
			resp := getRaw(t, w, "web", target, "")
			if status := resp.Get("Cache-Status"); string(resp.Body) != target || strings.Contains(status, "hit") != wantsHit {
				t.Errorf("%s got the response for %s, with %s", target, resp.Body, status)
			}
		}
	}
	round(false, targets...)
	round(true, targets...)
	if status, answer := w.Admin("DELETE", "/api/v1/cache?url=http://a.test/cached/a/./b", ""); status != 200 {
		t.Fatalf("purge: %d %s", status, answer)
	}
	round(false, "/cached/a/./b")
}

func TestRawPathOverHTTP2(t *testing.T) {
	t.Parallel()
	const target = "/files/./CORP%5cuser//a/../b"
	resp, err := harness.H2(t).Get(startRawPaths(t).URL(target))
	harness.NoError(t, err)
	defer resp.Body.Close()
	if got, _ := io.ReadAll(resp.Body); string(got) != target {
		t.Errorf("the endpoint got %s", got)
	}
}

// TestSignedS3Requests has boto3 sign requests, and a server verify the signatures.
func TestSignedS3Requests(t *testing.T) {
	t.Parallel()
	python := need.Python(t, "boto3")
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: s3, endpoints: [{address: "@up"}]}]
routes:
  - {name: streamed, match: {path: /streamed/*}, pool: s3, raw_path: true}
  - {name: buffered, match: {path: /buffered/*}, pool: s3, raw_path: true, buffer_requests: true}
  - {name: ordinary, pool: s3}
`, map[string]string{"up": harness.StartWSGI(t, "s3_server.py", 1).Addr})
	f := func(secret, bucket, want string, keys ...string) {
		t.Helper()
		cmd := exec.Command(python, append([]string{"testdata/wsgi/s3_client.py", w.URL(""), secret, bucket}, keys...)...)
		cmd.Env = []string{"LC_ALL=C.UTF-8", "HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true"}
		out, err := cmd.CombinedOutput()
		if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
			t.Errorf("bucket %s: %s (%v), want %s", bucket, got, err, want)
		}
	}
	const secret = "the-secret-access-key"
	keys := []string{"./report.txt", "a//b", "a/../b", `CORP\user`, "100% + ü", "a%2Fb", "dir/."}
	allPass := strings.TrimSpace(strings.Repeat("ok ", len(keys)))
	f(secret, "streamed", allPass, keys...)
	f(secret, "buffered", allPass, keys...)
	f(secret, "ordinary", "ok SignatureDoesNotMatch", "report.txt", "./a")
	f("another-secret", "buffered", "SignatureDoesNotMatch", "a")
}
