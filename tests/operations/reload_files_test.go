package operations

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestEditWaitsForItsFiles mounts a volume after the edit that needs it, and swaps its content as Kubernetes does.
func TestEditWaitsForItsFiles(t *testing.T) {
	t.Parallel()
	w := harness.Start(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: old}}]
`, nil)
	w.WriteConfig(harness.Base + `
listeners: [{name: web, address: "@web"}, {name: secure, address: "@secure", tls: true}]
tls: {certificates: [{cert: volume/tls.crt, key: volume/tls.key}]}
routes: [{name: all, respond: {file: volume/page.txt}}]
`)
	w.AwaitLog("reload failed")

	volume := filepath.Join(w.Dir, "volume")
	mounts := 0
	mount := func(cert, key, page string) {
		mounts++
		version := fmt.Sprint("..", mounts)
		harness.NoError(t, os.MkdirAll(filepath.Join(volume, version), 0o755))
		for name, text := range map[string]string{"tls.crt": harness.ReadPage(t, cert), "tls.key": harness.ReadPage(t, key), "page.txt": page} {
			harness.NoError(t, os.WriteFile(filepath.Join(volume, version, name), []byte(text), 0o600))
			if mounts == 1 {
				harness.NoError(t, os.Symlink("..data/"+name, filepath.Join(volume, name)))
			}
		}
		harness.NoError(t, os.Symlink(version, filepath.Join(volume, "..next")))
		harness.NoError(t, os.Rename(filepath.Join(volume, "..next"), filepath.Join(volume, "..data")))
	}
	awaitPage := func(want string) {
		harness.Eventually(t, 10*time.Second, "the page is "+want, func() bool {
			_, text := harness.Fetch(t, "GET", w.URL("/"), "")
			return text == want
		})
	}
	ca := harness.NewAuthority(t)
	cert, key := ca.Issue("new", "a.test")
	_, oldKey := ca.Issue("old", "a.test")

	mount(cert, oldKey, "one")
	harness.Eventually(t, 10*time.Second, "the mismatch is logged", func() bool { return strings.Count(w.Log.String(), "reload failed") == 2 })
	mount(cert, key, "one")
	awaitPage("one")
	c, err := tls.Dial("tcp", w.Addr("secure"), &tls.Config{RootCAs: ca.Pool, ServerName: "a.test"})
	harness.NoError(t, err)
	c.Close()

	mount(cert, key, "two")
	awaitPage("two")
	if got := strings.Count(w.Log.String(), "reload failed"); got != 2 {
		t.Errorf("%d failed reloads, want 2:\n%s", got, &w.Log)
	}
}
