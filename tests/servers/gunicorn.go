package servers

import (
	_ "embed" // for the application
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

//go:embed testdata/sleeper.py
var sleeper []byte

// Gunicorn serves a WSGI application.
type Gunicorn struct{ *process }

// Fault is what is wrong with a Gunicorn. It affects health checks too.
type Fault string

// These are the faults that the application of StartGunicorn knows.
const (
	Healthy Fault = ""
	Failing Fault = "failing" // It answers 500 at once.
	Hung    Fault = "hung"    // It never answers.
	Slow    Fault = "slow"    // Each request takes ten times as long.
)

// StartGunicorn returns a server that works on size requests at once. It has that many sync workers, or if threaded,
// one gthread worker with that many threads. All other settings are gunicorn's defaults.
// Its application sleeps for the seconds in a request's X-Work header.
func StartGunicorn(t testing.TB, size int, threaded bool) *Gunicorn {
	return StartWSGI(t, sleeper, size, threaded)
}

// StartWSGI is StartGunicorn for another application, which is the source of a Python module.
func StartWSGI(t testing.TB, application []byte, size int, threaded bool) *Gunicorn {
	g := &Gunicorn{newProcess(t)}
	must(t, os.WriteFile(filepath.Join(g.dir, "app.py"), application, 0o600))
	sizeFlag := "--workers"
	if threaded {
		sizeFlag = "--threads"
	}
	// setsid gives the server and its workers a process group of their own, for Kill.
	g.args = []string{"setsid", need.Program(t, "gunicorn"), "--bind", g.Addr, sizeFlag, fmt.Sprint(size), "app"}
	g.launch()
	t.Cleanup(g.Kill)
	g.await(g.answers)
	return g
}

// answers reports whether a worker is ready. gunicorn listens before it has started any.
func (g *Gunicorn) answers() bool {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + g.Addr)
	return err == nil && response.Body.Close() == nil
}

// SetFault applies to the requests that a worker begins from now on. Any goroutine may call it.
func (g *Gunicorn) SetFault(f Fault) {
	if err := os.WriteFile(filepath.Join(g.dir, "fault"), []byte(f), 0o600); err != nil {
		g.t.Error(err)
	}
}

// Kill ends the server and its workers as kill -9 does, and waits until they are gone.
func (g *Gunicorn) Kill() {
	select {
	case <-g.ended:
	default:
		_ = syscall.Kill(-g.cmd.Process.Pid, syscall.SIGKILL) // The group may have ended just now.
		<-g.ended
	}
}
