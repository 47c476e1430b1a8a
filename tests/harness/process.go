package harness

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Printed returns what a command prints about the gateway.
func (w *Weir) Printed(command string) string {
	out, _ := exec.Command(Bin, command, "--admin", w.Addr("admin")).Output() // Its text shows a failure.
	return string(out)
}

func (w *Weir) AwaitHeadline(timeout time.Duration, want string) {
	w.T.Helper()
	pattern, end := regexp.MustCompile("^"+want), time.Now().Add(timeout)
	for got := w.Headline(); !pattern.MatchString(got); got = w.Headline() {
		if time.Now().After(end) {
			w.T.Fatalf("the status says %q, want %s", got, want)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// Weir is one running gateway process.
type Weir struct {
	T      testing.TB
	Cmd    *exec.Cmd
	Dir    string            // holds config.yaml; the process runs in it
	Config string            // path of the config file
	Vars   map[string]string // what @name stood for
	Log    LockedBuffer      // stdout and stderr
	Exited chan struct{}
	ended  bool   // the test has ended the process itself
	In     *Space // network namespace of the process; nil: this one's
	Slow   bool   // Calls of the admin API compute for seconds, so they use SlowClient.

	Files []*os.File // that the process inherits, from descriptor 3 on
}

// Base is the part of a config that tests do not care about.
const Base = `
node: {name: test, data_dir: ""}
admin: {address: "@admin"}
telemetry: {access_log: {output: "off"}}
`

var placeholder = regexp.MustCompile(`@([a-z][a-z0-9_]*)`)

// Start runs `weir run` with a config in which @name stands for vars[name] or, for a name that is not there, for a free
// loopback address. It returns when /readyz answers 200. The process gets SIGTERM at the end of the test and must exit 0.
func Start(t testing.TB, config string, vars map[string]string) *Weir {
	t.Helper()
	return StartAs(t, config, vars, Bin)
}

// StartAs is Start with a command line of its own before `run -c`.
func StartAs(t testing.TB, config string, vars map[string]string, argv ...string) *Weir {
	t.Helper()
	return StartIn(t, nil, config, vars, argv...)
}

// StartIn is StartAs in a space.
func StartIn(t testing.TB, in *Space, config string, vars map[string]string, argv ...string) *Weir {
	t.Helper()
	w := &Weir{T: t, Dir: t.TempDir(), Vars: map[string]string{}, Exited: make(chan struct{}), In: in}
	for k, v := range vars {
		w.Vars[k] = v
	}
	w.Vars["dir"] = w.Dir
	w.Config = filepath.Join(w.Dir, "config.yaml")
	w.WriteConfig(config)
	w.Launch(argv...)
	w.WaitReady()
	return w
}

// Launch runs argv and `run -c` of the config, to be ended with the test.
func (w *Weir) Launch(argv ...string) {
	w.T.Helper()
	argv = append(argv, "run", "-c", w.Config)
	w.Cmd = exec.Command(argv[0], argv[1:]...)
	w.Cmd.Dir, w.Cmd.Stdout, w.Cmd.Stderr = w.Dir, &w.Log, &w.Log
	w.Cmd.ExtraFiles = w.Files
	w.Cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := w.In.Do(w.Cmd.Start); err != nil {
		w.T.Fatal(err)
	}
	go func() { w.Cmd.Wait(); close(w.Exited) }()
	w.T.Cleanup(w.cleanup)
}

// Client reaches the addresses of the process.
func (w *Weir) Client() *http.Client {
	if w.In != nil {
		return w.In.Client
	}
	if w.Slow {
		return SlowClient
	}
	return PlainClient
}

// Expand replaces every @name.
func (w *Weir) Expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(m string) string {
		name := m[1:]
		if _, ok := w.Vars[name]; !ok {
			w.Vars[name] = FreeAddr(w.T)
		}
		return w.Vars[name]
	})
}

// WriteConfig replaces the config file at once, as an editor does that writes beside and renames.
func (w *Weir) WriteConfig(text string) {
	w.T.Helper()
	tmp := w.Config + ".new"
	if err := os.WriteFile(tmp, []byte(WithEngine(w.Expand(text))), 0o644); err != nil {
		w.T.Fatal(err)
	}
	if err := os.Rename(tmp, w.Config); err != nil {
		w.T.Fatal(err)
	}
}

func (w *Weir) WaitReady() {
	w.T.Helper()
	w.WaitReadyFor(15 * time.Second)
}

func (w *Weir) WaitReadyFor(d time.Duration) {
	w.T.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		select {
		case <-w.Exited:
			w.ended = true
			w.T.Fatalf("weir ended at start: %v\n%s", w.Cmd.ProcessState, w.Log.String())
		default:
		}
		resp, err := w.Client().Get(w.AdminURL("/readyz"))
		if err != nil {
			continue
		}
		resp.Body.Close()
		if resp.StatusCode == 200 {
			return
		}
	}
	w.T.Fatalf("weir is not ready after 15 s\n%s", w.Log.String())
}

// Addr is the address that @name stood for.
func (w *Weir) Addr(name string) string {
	a, ok := w.Vars[name]
	if !ok {
		w.T.Fatalf("no @%s in the config", name)
	}
	return a
}

func (w *Weir) URL(path string) string { return "http://" + w.Addr("web") + path }

func (w *Weir) AdminURL(path string) string { return "http://" + w.Addr("admin") + path }

// Signal sends a signal to the process.
func (w *Weir) Signal(s os.Signal) {
	w.T.Helper()
	if err := w.Cmd.Process.Signal(s); err != nil {
		w.T.Fatal(err)
	}
}

// Wait returns the exit code, or fails the test if the process still runs after d.
func (w *Weir) Wait(d time.Duration) int {
	w.T.Helper()
	select {
	case <-w.Exited:
		w.ended = true
		return w.Cmd.ProcessState.ExitCode()
	case <-time.After(d):
		w.Cmd.Process.Kill()
		<-w.Exited
		w.ended = true
		w.T.Fatalf("weir still runs after %v\n%s", d, w.Log.String())
		return -1
	}
}

// Kill ends the process with SIGKILL.
func (w *Weir) Kill() {
	w.Cmd.Process.Kill()
	<-w.Exited
	w.ended = true
}

func (w *Weir) cleanup() {
	if !w.ended {
		select {
		case <-w.Exited:
			w.T.Errorf("weir ended by itself: %v", w.Cmd.ProcessState)
		default:
			w.Cmd.Process.Signal(syscall.SIGTERM)
			select {
			case <-w.Exited:
				if c := w.Cmd.ProcessState.ExitCode(); c != 0 {
					w.T.Errorf("weir exits %d after SIGTERM, want 0", c)
				}
			case <-time.After(40 * time.Second):
				w.Cmd.Process.Kill()
				<-w.Exited
				w.T.Errorf("weir does not end after SIGTERM")
			}
		}
	}
	log := w.Log.String()
	for _, bad := range []string{"DATA RACE", "panic:", "BUG:", "fatal error:"} {
		if strings.Contains(log, bad) {
			w.T.Errorf("the log holds %q", bad)
		}
	}
	if w.T.Failed() && log != "" {
		if len(log) > 20000 {
			log = log[:20000] + "\n[cut]"
		}
		w.T.Logf("weir's output:\n%s", log)
	}
}

// Quiet is a log that says nothing.
var Quiet = log.New(io.Discard, "", 0)

// LockedBuffer is a bytes.Buffer that several goroutines may use. Past 8 MiB it drops what comes.
type LockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *LockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.b.Len() < 8<<20 {
		b.b.Write(p)
	}
	return len(p), nil
}

func (b *LockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

var (
	listenersSection = regexp.MustCompile(`(?m)^listeners:.*(?:\n[ -].*)*`)
	flowListener     = regexp.MustCompile(`\{name: `)
	blockListener    = regexp.MustCompile(`(?m)^( *)- name: .*`)
)

// WithEngine gives a configuration's listeners the engine that WEIR_ENGINE names, unless they name one.
func WithEngine(config string) string {
	engine := os.Getenv("WEIR_ENGINE")
	return listenersSection.ReplaceAllStringFunc(config, func(section string) string {
		if engine == "" || strings.Contains(section, "engine:") {
			return section
		}
		section = flowListener.ReplaceAllString(section, "{engine: "+engine+", name: ")
		return blockListener.ReplaceAllString(section, "$0\n$1  engine: "+engine)
	})
}
