package monitoring

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

const whyConfig = `
node: {data_dir: ""}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web", limits: {header_bytes: 4KiB}}]
dimensions: [{name: page, from: "query:page"}]
telemetry:
  access_log:
    output: "@dir/access.log"
    fields:
      - {name: ray, from: "header:cf-ray"}
      - {name: login, from: "header:authorization"}
      - {name: next, from: "response_header:location"}
      - {name: page, from: "dimension:page"}
pools: [{name: app, endpoints: [{address: %q}]}]
routes: [{name: all, pool: app}]
`

type whyLine struct {
	Method, Path, Query, Detail string
	Status                      int
	Upload                      float64 `json:"upload_ms"`
	Connect                     float64 `json:"connect_ms"`
	Server                      float64 `json:"server_ms"`
	Duration                    float64 `json:"duration_ms"`
	Fields                      map[string]string
}

// logOf sends a request in parts with a pause between them, and returns the line that it adds to the access log.
func logOf(w *harness.Weir, t *testing.T, pause time.Duration, parts ...string) (line whyLine) {
	t.Helper()
	file := filepath.Join(w.Dir, "access.log")
	before, _ := os.ReadFile(file)
	c, err := net.Dial("tcp", w.Addr("web"))
	harness.NoError(t, err)
	defer c.Close()
	for i, part := range parts {
		if i > 0 {
			time.Sleep(pause)
		}
		_, err = io.WriteString(c, part)
		harness.NoError(t, err)
	}
	harness.NoError(t, c.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, _ = c.Read(make([]byte, 4096))
	harness.Eventually(t, 5*time.Second, "the request is logged", func() bool {
		after, _ := os.ReadFile(file)
		return json.Unmarshal(after[len(before):], &line) == nil
	})
	return line
}

func TestLogSaysWhy(t *testing.T) {
	t.Parallel()
	const work, pause = 300 * time.Millisecond, 600 * time.Millisecond
	app := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		time.Sleep(work)
		w.Header().Set("Location", "/home?token=hunter2")
	})
	w := harness.Start(t, fmt.Sprintf(whyConfig, app.Addr), nil)

	refused := func(request string, status int, path, query, cause string) {
		t.Helper()
		got := logOf(w, t, 0, request+"\r\nHost: a\r\n\r\n")
		if got.Status != status || got.Method != "GET" || got.Path != path || got.Query != query || !strings.Contains(got.Detail, cause) {
			t.Errorf("%.40q was logged as %+v", request, got)
		}
	}
	refused("GET /a%5Cb?token=hunter2 HTTP/1.1", 400, "/a%5Cb", "token=[redacted]", "backslash")
	refused("GET /a%5Cb?code=1&zipcode=2&otp=3 HTTP/1.1", 400, "/a%5Cb", "code=[redacted]&zipcode=2&otp=[redacted]", "backslash")
	refused("GET /a%2Fb HTTP/1.1", 400, "/a%2Fb", "", "encoded slash")
	refused("GET /my file HTTP/1.1", 400, "/my file", "", " ")
	refused("GET /big HTTP/1.1\r\nCookie: "+strings.Repeat("c", 5000), 431, "/big", "", "the limit is")

	// A small body is read before the server is asked, and a large one while it is. Only the first request connects.
	for i, size := range []int{10, 100_000} {
		head := fmt.Sprintf("POST /?page=2 HTTP/1.1\r\nHost: a\r\nCF-Ray: r1\r\nAuthorization: hunter2\r\nContent-Length: %d\r\n\r\n", size)
		got := logOf(w, t, pause, head, strings.Repeat("b", size))
		if got.Upload < 200 || got.Server < 290 || got.Upload+got.Server > got.Duration+1 || (got.Connect > 0) != (i == 0) {
			t.Errorf("a body of %d bytes was logged as %+v", size, got)
		}
		added := got.Fields
		if added["ray"] != "r1" || added["page"] != "2" || added["next"] != "/home?token=[redacted]" || added["login"] == "" || added["login"] == "hunter2" {
			t.Errorf("the added fields are %v", added)
		}
	}
}
