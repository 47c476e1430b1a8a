package proxy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// openInChromium shows a page until the test ends. The browser resolves only a.test, to the loopback address.
func openInChromium(t *testing.T, url string, flags ...string) {
	program := need.Program(t, "chromium")
	profile, err := os.MkdirTemp("", "chromium") // t.TempDir fails the test if a dying process still writes to it.
	harness.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(profile) })
	usual := []string{"--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server", "--disable-background-networking",
		"--disable-component-update", "--disable-sync", "--user-data-dir=" + profile,
		"--host-resolver-rules=MAP a.test 127.0.0.1, MAP * ~NOTFOUND"}
	browser := exec.Command(program, slices.Concat(usual, flags, []string{url})...)
	browser.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	harness.NoError(t, browser.Start())
	t.Cleanup(func() {
		syscall.Kill(-browser.Process.Pid, syscall.SIGKILL)
		browser.Wait()
	})
}

// document is a resource whose server compares entity tags as text, as many applications do.
type document struct {
	weak        string // "W/" or ""
	version     atomic.Int64
	revalidated atomic.Int64
}

func (d *document) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	tag := fmt.Sprintf(`%s"%d"`, d.weak, d.version.Load())
	switch {
	case r.Method != "GET" && r.Header.Get("If-Match") != tag:
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method != "GET":
		d.version.Add(1)
		w.WriteHeader(http.StatusNoContent)
	case r.Header.Get("If-None-Match") == tag:
		d.revalidated.Add(1)
		w.Header().Set("ETag", tag)
		w.WriteHeader(http.StatusNotModified)
	default:
		w.Header().Set("ETag", tag)
		w.Header().Set("Content-Type", "application/json")
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(`{"cost":1,"text":"`+strings.Repeat("words ", 1000)+`"}`))
	}
}

func TestLongChromiumSignsInUnderAPrefixAndSaves(t *testing.T) {
	need.Long(t)
	t.Parallel()
	const editor = `<script type="module">
const read = () => fetch('doc', {cache: 'no-cache'}).then(async r => (await r.json(), r));
const {headers} = await read();
await read();
const save = async () => (await fetch('doc', {method: 'PUT', headers: {'If-Match': headers.get('ETag')}, body: '{}'})).status;
fetch('report', {method: 'POST', body: [location.pathname, headers.has('Content-Encoding'), await save(), await save()].join(' ')});
</script>`
	doc := new(document)
	report := make(chan string, 1)
	wiki := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, noSession := r.Cookie("session")
		switch {
		case r.URL.Path == "/callback":
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "1", Path: "/edit", HttpOnly: true})
			http.Redirect(w, r, "http://"+r.Host+"/edit/", http.StatusFound)
		case noSession != nil:
			http.Redirect(w, r, "http://"+r.Host+"/sso/authorize", http.StatusFound)
		case r.URL.Path == "/edit/doc":
			doc.ServeHTTP(w, r)
		case r.URL.Path == "/edit/report":
			body, _ := io.ReadAll(r.Body)
			report <- string(body)
		default:
			io.WriteString(w, editor)
		}
	})
	sso := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "POST" {
			http.Redirect(w, r, "/wiki/callback", http.StatusSeeOther)
			return
		}
		io.WriteString(w, `<html><form method="post"></form><script>document.forms[0].submit()</script>`)
	})
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: wiki, endpoints: [{address: "@wiki"}]}, {name: sso, endpoints: [{address: "@sso"}]}]
routes:
  - {name: sso, match: {path: "/sso/*"}, pool: sso}
  - name: wiki
    match: {path: "/wiki/*"}
    pool: wiki
    rewrite: {strip_prefix: /wiki, forward_prefix: true, fix_location: true}
    compress: {enabled: true}
`, map[string]string{"wiki": wiki.Addr, "sso": sso.Addr})
	_, port, _ := net.SplitHostPort(w.Addr("web"))
	openInChromium(t, "http://a.test:"+port+"/wiki/edit/")
	select {
	case got := <-report:
		if want := "/wiki/edit/ true 204 412"; got != want || doc.revalidated.Load() != 1 {
			t.Errorf("the page reports %q after %d revalidations, want %q after one", got, doc.revalidated.Load(), want)
		}
	case <-time.After(time.Minute):
		t.Error("the page reports nothing")
	}
}
