package operations

import (
	"io"
	"net"
	"testing"
	"time"

	"weir/tests/harness"
)

// Writing out a default's number changes neither the hash nor any value, but it changes behavior.
func TestWritingOutAnAutomaticDefault(t *testing.T) {
	t.Parallel()
	const differs = "is running a different configuration"
	f := harness.StartFleet(t, 2, nil, "")
	w := f.Nodes[0]
	w.Rewrite(t, "limits: {", "limits: {header_timeout: auto, ")
	w.Ctl(t, "reload", 0)
	harness.Seen{T: t, Text: w.Output(t, "config")}.Has(`limits.header_timeout: "1m"`, "# default, auto: 1m, or 5s while")
	w.APIShows("GET", "config", "", 200, `"header_timeout": "5s"`, `"listeners[0].limits.header_timeout": "1m, or 5s`)
	_, shown := w.Admin("GET", "/api/v1/config", "")
	_, faults := w.Admin("POST", "/api/v1/config/validate", shown)
	harness.Seen{T: t, Text: faults}.Lacks("x-auto")

	w.Rewrite(t, "header_timeout: auto", "header_timeout: 5s")
	w.Ctl(t, "reload", 0)
	harness.Seen{T: t, Text: w.Output(t, "config")}.Has(`limits.header_timeout: "5s"`)
	w.APIShows("GET", "changes", "", 200, "listeners[0].limits.header_timeout", `"old": "auto"`)

	slow, err := net.Dial("tcp", w.Addr("web"))
	harness.NoError(t, err)
	defer slow.Close()
	harness.NoError(t, slow.SetDeadline(time.Now().Add(20*time.Second)))
	_, err = io.WriteString(slow, "GET / HTTP/1.1\r\n")
	harness.NoError(t, err)
	if _, err := io.ReadAll(slow); err != nil {
		t.Errorf("sent half a request, and got %v, want the connection closed after 5s", err)
	}
	f.Nodes[1].AwaitStatus(differs, true)
}
