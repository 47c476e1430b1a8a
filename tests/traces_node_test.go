package tests

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/files/filelock"
)

// startNodeApp runs app.js in a folder of testdata with these variables, and returns its address.
func startNodeApp(t *testing.T, folder string, variables []string) string {
	t.Helper()
	installNodeApp(t, folder)
	return startScript(t, variables, "node", "testdata/"+folder+"/app.js")
}

func installNodeApp(t *testing.T, folder string) {
	t.Helper()
	need.Program(t, "node")
	need.Program(t, "npm")
	// The lock keeps a test in any process from taking a half-filled node_modules for a complete one.
	lock, err := os.Open(filepath.Join("testdata", folder, "package-lock.json"))
	noError(t, err)
	noError(t, filelock.Lock(lock))
	defer func() { noError(t, lock.Close()) }()
	if out, err := exec.Command("make", "-s", "-C", "..", "tests/testdata/"+folder+"/node_modules").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// startScript runs a script that listens on the port in its argument, and returns its address.
func startScript(t *testing.T, variables []string, interpreter, script string) string {
	t.Helper()
	address := freeAddr(t)
	_, port, _ := net.SplitHostPort(address)
	app := exec.Command(interpreter, script, port)
	app.Env = append(os.Environ(), variables...)
	app.Stderr = t.Output()
	app.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	noError(t, app.Start())
	t.Cleanup(func() {
		_ = app.Process.Kill()
		_ = app.Wait()
	})
	eventually(t, time.Minute, "the application listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}

// TestLongNodeSDK puts the gateway before an application that traces with OpenTelemetry's Node SDK and its default sampler.
func TestLongNodeSDK(t *testing.T) {
	need.Long(t)
	t.Parallel()
	var exported lockedBuffer
	collector := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(&exported, "%s %s %x\n", r.URL.Path, r.Header.Get("X-Team"), body)
	})
	variables := []string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=http://" + collector.addr + "/otlp",
		"OTEL_EXPORTER_OTLP_HEADERS=x-team=a%20b",
		"OTEL_NODE_RESOURCE_DETECTORS=env",
		"OTEL_METRICS_EXPORTER=none",
		"OTEL_LOGS_EXPORTER=none",
		"OTEL_BSP_SCHEDULE_DELAY=100",
	}
	vars := map[string]string{"up": startNodeApp(t, "otel", append(variables, "OTEL_SERVICE_NAME=the-app"))}
	gateway := func(tracing string) *weir {
		config := strings.Replace(onePool, `{access_log: {output: "off"}}`, "{tracing: {"+tracing+"}}", 1)
		argv := append([]string{"env", "OTEL_SERVICE_NAME=the-gateway"}, variables...)
		return startWeirAs(t, config, vars, append(argv, weirBin)...)
	}
	f := func(w *weir, want string, fields ...string) []string {
		t.Helper()
		_, body := fetch(t, "GET", w.url("/"), "", fields...)
		found := regexp.MustCompile(want).FindStringSubmatch(body)
		if found == nil {
			t.Fatalf("%q: the application says %s, want %s", fields, body, want)
		}
		return found
	}
	isExported := func(service, id string) {
		t.Helper()
		line := regexp.MustCompile(fmt.Sprintf("/otlp/v1/traces a b .*%x.*%s", service, id))
		eventually(t, 10*time.Second, service+" has exported "+id, func() bool { return line.MatchString(exported.String()) })
	}

	// Without a collector, the application traces as if the gateway weren't there.
	w := gateway("")
	const parent = "00-" + slowTrace + "-" + slowCaller
	own := f(w, `recording=true trace=(\w+) parent=none state=none`)
	isExported("the-app", own[1])
	f(w, "recording=true trace="+slowTrace+" parent="+slowCaller+" state=a=b", "Traceparent: "+parent+"-01", "Tracestate: a=b")
	f(w, "recording=false trace="+slowTrace, "Traceparent: "+parent+"-00")
	f(w, `recording=true trace=\w+ parent=none state=none`, "Traceparent: "+parent+"-1", "Tracestate: a=b")
	eventually(t, 10*time.Second, "each line of the access log has a trace id", func() bool {
		log := w.log.String()
		return strings.Count(log, `"trace_id":"`) == 4 && strings.Count(log, `"trace_id":"`+slowTrace) == 2
	})

	// With the application's variables, both export to the same place, and the gateway's span is the parent.
	shared := f(gateway("environment: true"), `recording=true trace=(\w+) parent=(\w{16})`)
	isExported("the-gateway", shared[2])
	isExported("the-app", shared[1])
}
