package tests

import (
	"io"
	"net"
	"testing"
	"time"
)

// Writing out a default's number changes neither the hash nor any value, but it changes behavior.
func TestWritingOutAnAutomaticDefault(t *testing.T) {
	t.Parallel()
	const differs = "is running a different configuration"
	f := startFleet(t, 2, nil, "")
	w := f.nodes[0]
	w.rewrite(t, "limits: {", "limits: {header_timeout: auto, ")
	w.ctl(t, "reload", 0)
	seen{t, w.output(t, "config")}.has(`limits.header_timeout: "1m"`, "# default, auto: 1m, or 5s while")
	w.apiShows("GET", "config", "", 200, `"header_timeout": "5s"`, `"listeners[0].limits.header_timeout": "1m, or 5s`)
	_, shown := w.admin("GET", "/api/v1/config", "")
	_, faults := w.admin("POST", "/api/v1/config/validate", shown)
	seen{t, faults}.lacks("x-auto")

	w.rewrite(t, "header_timeout: auto", "header_timeout: 5s")
	w.ctl(t, "reload", 0)
	seen{t, w.output(t, "config")}.has(`limits.header_timeout: "5s"`)
	w.apiShows("GET", "changes", "", 200, "listeners[0].limits.header_timeout", `"old": "auto"`)

	slow, err := net.Dial("tcp", w.addr("web"))
	noError(t, err)
	defer slow.Close()
	noError(t, slow.SetDeadline(time.Now().Add(20*time.Second)))
	_, err = io.WriteString(slow, "GET / HTTP/1.1\r\n")
	noError(t, err)
	if _, err := io.ReadAll(slow); err != nil {
		t.Errorf("sent half a request, and got %v, want the connection closed after 5s", err)
	}
	f.nodes[1].awaitStatus(differs, true)
}
