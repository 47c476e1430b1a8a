package app

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"weir/internal/admin/api"
	"weir/internal/base/need"
	"weir/internal/config"
)

// running is a gateway of a test.
type running struct {
	*app
	stop func() error
}

func (a running) reload() error {
	_, err := a.config.Reload(&api.Write{From: "test"})
	return err
}

// startApp starts a gateway from a file, without what waits for signals and watches files. It ends with the test.
func startApp(t testing.TB, file string) running { return startLogging(t, file, io.Discard) }

func startLogging(t testing.TB, file string, log io.Writer) running {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	conf, err := config.Source{Name: file}.Load()
	if err != nil {
		t.Fatal(err)
	}
	a, err := newApp(ctx, origin{conf: conf}, Options{Source: config.Source{Name: file}}, log)
	if err != nil {
		t.Fatal(err)
	}
	if err := a.start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceValue(func() error { return a.stop(5 * time.Second) })
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
		cancel()
		a.process.Tasks.Wait()
	})
	return running{a, stop}
}

// free returns an address that nobody listens on; taken returns one that somebody does, until the test ends.
func free(t *testing.T) string {
	t.Helper()
	return "127.0.0.1:" + strconv.Itoa(need.FreePort(t))
}

func taken(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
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
	conf := a.config.Conf()
	f := func(name, want, content string, unbound ...string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := a.reload(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
		if a.config.Conf() != conf || a.admin.Address() != adm {
			t.Errorf("%s: something changed", name)
		}
		if status, body := get(t, web, "/"); status != 200 || body != "hello" {
			t.Errorf("%s: status %d, %q", name, status, body)
		}
		if status, _ := get(t, adm, "/livez"); status != 200 {
			t.Errorf("%s: the admin address answers %d", name, status)
		}
		if info := a.config.LastReload(); info.ReloadOK || info.Hash != conf.Hash() {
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
	if err := a.reload(); err != nil {
		t.Fatal(err)
	}
	if status, body := get(t, extra, "/"); status != 200 || body != "other" {
		t.Errorf("after a good reload: %d, %q", status, body)
	}
	if status, _ := get(t, web, "/"); status != 0 {
		t.Errorf("an address that is gone from the file still answers %d", status)
	}
	if !a.config.LastReload().ReloadOK {
		t.Error("metrics say that the last reload failed")
	}
}

// TestAdminMoves: the admin address changes with a reload, and the old one closes.
func TestAdminMoves(t *testing.T) {
	web, from, to := free(t), free(t), free(t)
	path := write(t, file(web, from, hello))
	a := startApp(t, path)
	if err := os.WriteFile(path, []byte(file(web, to, hello)), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := a.reload(); err != nil {
		t.Fatal(err)
	}
	if status, _ := get(t, to, "/readyz"); status != 200 {
		t.Errorf("the new address answers %d", status)
	}
	for status := 200; status != 0; { // until the old address has closed
		status, _ = get(t, from, "/readyz")
	}
}

// TestNothingIsAppliedAfterTheEnd: a reload that comes when the gateway stops opens nothing.
func TestNothingIsAppliedAfterTheEnd(t *testing.T) {
	path := write(t, file(free(t), free(t), hello))
	a := startApp(t, path)
	if err := a.stop(); err != nil {
		t.Fatal(err)
	}
	if err := a.reload(); err == nil {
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
	if err := a.reload(); err != nil {
		t.Error(err)
	}
	t.Setenv("WEIR_ADMIN_ADDRESS", taken(t))
	if err := a.reload(); err == nil || !strings.HasPrefix(err.Error(), "WEIR_ADMIN_ADDRESS: ") {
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
	var log strings.Builder
	a := startLogging(t, file, &log)
	if err := errors.Join(a.reload(), a.stop()); err != nil {
		t.Fatal(err)
	}
	if zone := a.config.Conf().Node.Zone; zone != "variable" || strings.Count(log.String(), "WEIR_NODE_ZONE") != 2 {
		t.Errorf("zone %q, log:\n%s", zone, &log)
	}
}
