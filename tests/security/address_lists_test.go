package security

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

func replaceList(t *testing.T, path, text string) {
	harness.NoError(t, os.WriteFile(path+".new", []byte(text), 0o644))
	harness.NoError(t, os.Rename(path+".new", path))
}

// awaitClientStatus waits until a request that a proxy has forwarded for a client gets a status.
func awaitClientStatus(w *harness.Weir, path, client string, want int) {
	w.T.Helper()
	harness.Eventually(w.T, time.Minute, fmt.Sprint(client, " gets ", want), func() bool {
		response, _ := harness.Fetch(w.T, "GET", w.URL(path), "", "X-Forwarded-For: "+client)
		return response.StatusCode == want
	})
}

func TestTrustedProxiesAndBansFollowTheirFiles(t *testing.T) {
	t.Parallel()
	proxies, banned := filepath.Join(t.TempDir(), "proxies"), filepath.Join(t.TempDir(), "banned")
	replaceList(t, proxies, "198.51.100.0/24\n127.0.0.1\n")
	replaceList(t, banned, "")
	w := harness.Start(t, harness.Base+`
trusted_proxies: ["file:@proxies"]
listeners: [{name: web, address: "@web", deny: ["file:@banned"]}]
routes: [{name: all, respond: {body: ok}}]
`, map[string]string{"proxies": proxies, "banned": banned})
	awaitClientStatus(w, "/", "203.0.113.7", 200)
	for _, step := range []struct {
		file, text string
		want       int
	}{
		{banned, "203.0.113.7\n", 403},
		{banned, "", 200},
		{banned, "203.0.113.0/24\n", 403},
		{proxies, "198.51.100.0/24\n", 200},
	} {
		replaceList(t, step.file, step.text)
		awaitClientStatus(w, "/", "203.0.113.7", step.want)
	}
}

func TestLongAddressListIsHeldOnce(t *testing.T) {
	need.Long(t)
	t.Parallel()
	var addresses strings.Builder
	for i := 0; i < 3*150_000; i += 3 {
		fmt.Fprintf(&addresses, "10.%d.%d.%d\n", i>>16, i>>8&255, i&255)
	}
	file := filepath.Join(t.TempDir(), "abusers")

	// measure returns the resident memory in MiB after the start, and after two changes of the list.
	measure := func(list string, routes int, ownItem string) (started, reloaded int64) {
		replaceList(t, file, list)
		config := harness.Base + "trusted_proxies: [127.0.0.1/32]\nlisteners: [{name: web, address: \"@web\"}]\nroutes:\n"
		for i := range routes {
			own := strings.ReplaceAll(ownItem, "N", fmt.Sprint(i))
			config += fmt.Sprintf("- {name: r%d, match: {path: /%[1]d}, deny: [\"file:@file\"%s], respond: {body: ok}}\n", i, own)
		}
		w := harness.Start(t, config, map[string]string{"file": file})
		defer w.Kill()
		last := fmt.Sprint("/", routes-1)
		awaitClientStatus(w, last, "10.0.0.3", 403)
		awaitClientStatus(w, last, "10.0.0.4", 200)
		started = w.RSS() >> 20

		for _, client := range []string{"10.0.0.4", "10.0.0.5"} {
			replaceList(t, file, list+client+"\n")
			awaitClientStatus(w, last, client, 403)
		}
		for _, path := range []string{"status", "config", "config/sources"} {
			if status, body := w.Admin("GET", "/api/v1/"+path, ""); status != 200 || len(body) > 1<<20 {
				t.Errorf("%s got status %d and %d bytes", path, status, len(body))
			}
		}
		reloaded = w.RSS() >> 20
		t.Logf("%d addresses on %d routes%s: %d MiB after the start, %d MiB after reloads", strings.Count(list, "\n"), routes, ownItem, started, reloaded)
		return started, reloaded
	}
	measure("10.0.0.3\n", 20, "")
	startedOne, reloadedOne := measure(addresses.String(), 1, "")
	started, reloaded := measure(addresses.String(), 20, "")
	// The margin is for the garbage collector.
	if started > startedOne+50 || reloaded > reloadedOne+100 {
		t.Errorf("20 routes take %d and %d MiB, and one route %d and %d MiB", started, reloaded, startedOne, reloadedOne)
	}
	// Lists that differ need a table each, of about 3.5 MiB.
	if started, _ = measure(addresses.String(), 20, ", 192.0.2.N"); started > startedOne+200 {
		t.Errorf("20 different lists take %d MiB, and one %d MiB", started, startedOne)
	}
}
