package app

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/config"
)

func mustAddr(t *testing.T, s string) netip.Addr {
	t.Helper()
	a, err := netip.ParseAddr(s)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// startApp starts a gateway from a file, without what waits for signals and watches files. It ends with the test.
func startApp(t testing.TB, file string) *app {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	conf, err := config.Source{Name: file}.Load()
	if err != nil {
		t.Fatal(err)
	}
	a, err := newApp(ctx, conf, Options{Source: config.Source{Name: file}}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.apply(conf); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.stop(5 * time.Second); err != nil {
			t.Error(err)
		}
		cancel()
		a.tasks.Wait()
	})
	return a
}

// free returns an address that nobody listens on; taken returns one that somebody does, until the test ends.
func free(t *testing.T) string {
	t.Helper()
	ln := listen(t)
	defer ln.Close()
	return ln.Addr().String()
}

func taken(t *testing.T) string {
	t.Helper()
	ln := listen(t)
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// get asks for a path at an address, over a connection of its own.
func get(t *testing.T, addr, path string) (status int, body string) {
	t.Helper()
	tr := &http.Transport{DisableKeepAlives: true}
	defer tr.CloseIdleConnections()
	resp, err := (&http.Client{Transport: tr}).Get("http://" + addr + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

func file(web, admin, rest string) string {
	return "node: {data_dir: ''}\nadmin: {address: '" + admin + "'}\nlisteners: [{name: web, address: '" + web + "'}" + rest
}

const hello = "]\nroutes: [{name: hello, respond: {body: hello}}]\ntelemetry: {access_log: {output: 'off'}}\n"

// TestReloadIsATransaction: at whatever step a reload fails, everything that was in force stays, and whatever it had begun
// is undone.
func TestReloadIsATransaction(t *testing.T) {
	web, adm := free(t), free(t)
	path := write(t, file(web, adm, hello))
	a := startApp(t, path)
	conf, snap := a.conf.Load(), a.gw.Snapshot()
	f := func(name, want, content string, unbound ...string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := a.reload("test"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
		if a.conf.Load() != conf || a.gw.Snapshot() != snap || len(a.listeners.sockets) != 1 || a.admin.address != adm {
			t.Errorf("%s: something changed", name)
		}
		if status, body := get(t, web, "/"); status != 200 || body != "hello" {
			t.Errorf("%s: status %d, %q", name, status, body)
		}
		if status, _ := get(t, adm, "/livez"); status != 200 {
			t.Errorf("%s: the admin address answers %d", name, status)
		}
		if info := a.reloaded.Load(); info.ReloadOK || info.Hash != conf.Hash() {
			t.Errorf("%s: metrics say %+v", name, info)
		}
		for _, addr := range unbound {
			if ln, err := net.Listen("tcp", addr); err != nil {
				t.Errorf("%s: %v", name, err)
			} else {
				ln.Close()
			}
		}
	}
	other := strings.Replace(hello, "body: hello", "body: other", 1)
	extra, busy, cert := free(t), taken(t), filepath.Join(t.TempDir(), "cert.pem")
	second := ", {name: second, address: '" + extra + "'}"
	f("a fault", "bogus", file(web, adm, other)+"bogus: 1\n")
	f("a listener's address is taken", "listener third", file(web, adm, second+", {name: third, address: '"+busy+"'}"+other), extra)
	f("the admin address is taken", "admin", file(web, busy, second+other), extra)
	adm2 := free(t)
	f("a log cannot be opened", "access log", file(web, adm2, second+strings.Replace(other, "'off'", "'/nonexistent/dir/log'", 1)), extra, adm2)
	f("a certificate cannot be read", "cert.pem", file(web, free(t), ", {name: second, address: '"+extra+"', tls: true}"+other)+"tls: {certificates: [{cert: "+cert+", key: "+cert+"}]}\n", extra)

	if err := os.WriteFile(path, []byte(file(extra, adm, other)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := a.reload("test"); err != nil {
		t.Fatal(err)
	}
	if status, body := get(t, extra, "/"); status != 200 || body != "other" {
		t.Errorf("after a good reload: %d, %q", status, body)
	}
	if status, _ := get(t, web, "/"); status != 0 {
		t.Errorf("an address that is gone from the file still answers %d", status)
	}
	if !a.reloaded.Load().ReloadOK {
		t.Error("metrics say that the last reload failed")
	}
}

// TestAdminMoves: the admin address changes with a reload, and the old one closes.
func TestAdminMoves(t *testing.T) {
	web, from, to := free(t), free(t), free(t)
	path := write(t, file(web, from, hello))
	a := startApp(t, path)
	old := a.admin.now.Load()
	if err := os.WriteFile(path, []byte(file(web, to, hello)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := a.reload("test"); err != nil {
		t.Fatal(err)
	}
	if status, _ := get(t, to, "/readyz"); status != 200 {
		t.Errorf("the new address answers %d", status)
	}
	<-old.done
	if status, _ := get(t, from, "/readyz"); status != 0 {
		t.Errorf("the old address answers %d", status)
	}
}

// TestNothingIsAppliedAfterTheEnd: a reload that comes when the gateway stops opens nothing.
func TestNothingIsAppliedAfterTheEnd(t *testing.T) {
	path := write(t, file(free(t), free(t), hello))
	a := startApp(t, path)
	if err := a.stop(time.Second); err != nil {
		t.Fatal(err)
	}
	if _, err := a.reload("test"); err == nil {
		t.Error("reloaded")
	}
}

// TestRunStopsWithItsContext is the whole life of a gateway in short.
func TestRunStopsWithItsContext(t *testing.T) {
	web := free(t)
	path := write(t, file(web, free(t), hello))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- Run(ctx, Options{Source: config.Source{Name: path}}) }()
	for { // until it listens
		if status, _ := get(t, web, "/"); status == 200 {
			break
		}
		select {
		case err := <-done:
			t.Fatal(err)
		default:
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if status, _ := get(t, web, "/"); status != 0 {
		t.Errorf("it still answers %d", status)
	}
}

func TestTrustedPrefixes(t *testing.T) {
	is := trusted(&config.Config{TrustedProxies: []string{"10.0.0.0/8", "192.0.2.1/32", "2001:db8::/32"}})
	f := func(addr string, want bool) {
		t.Helper()
		if got := is(mustAddr(t, addr)); got != want {
			t.Errorf("%s: %v", addr, got)
		}
	}
	f("10.1.2.3", true)
	f("11.1.2.3", false)
	f("192.0.2.1", true)
	f("192.0.2.2", false)
	f("2001:db8::1", true)
	f("2001:db9::1", false)
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// write makes a file with that content and returns its path.
func write(t testing.TB, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestOverridesSurviveReload(t *testing.T) {
	t.Setenv("WEIR_ADMIN_ADDRESS", "127.0.0.1:0")
	a := startApp(t, write(t, file("127.0.0.1:0", taken(t), hello)))
	if _, err := a.reload("test"); err != nil {
		t.Error(err)
	}
	t.Setenv("WEIR_ADMIN_ADDRESS", taken(t))
	if _, err := a.reload("test"); err == nil || !strings.HasPrefix(err.Error(), "WEIR_ADMIN_ADDRESS: ") {
		t.Errorf("a taken address: %v", err)
	}
}

func TestReloadKeepsAndLogsOverrides(t *testing.T) {
	t.Setenv("WEIR_NODE_ZONE", "variable")
	file := filepath.Join(t.TempDir(), "config.yaml")
	text := "node: {zone: file}\nadmin: {address: '127.0.0.1:0'}\nlisteners: [{name: web, address: '" + free(t) + "'}]"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	a := startApp(t, file)
	var log strings.Builder
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	if _, err := a.reload("test"); err != nil {
		t.Fatal(err)
	}
	if zone := a.conf.Load().Node.Zone; zone != "variable" || !strings.Contains(log.String(), "by=WEIR_NODE_ZONE") {
		t.Errorf("zone %q, log:\n%s", zone, &log)
	}
}

func TestHashedParametersAreRedacted(t *testing.T) {
	conf := &config.Config{Usage: config.Usage{Hash: []string{"mail"}},
		Dimensions: []config.Dimension{{Name: "mail", From: "query:m"}, {Name: "page", From: "query:p"}}}
	if got := accessOptions(conf, nil).SecretQuery; len(got) != 1 || got[0] != "m" {
		t.Error(got)
	}
}
