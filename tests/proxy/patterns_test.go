package proxy

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

func patternSection(t *testing.T, heading string) string {
	_, section, _ := strings.Cut(harness.ReadPage(t, "../docs/patterns.md"), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

// startPattern runs a section of docs/patterns.md before a server that echoes the URL and the headers.
func startPattern(t *testing.T, heading string, replacements ...string) *harness.Weir {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, r.URL)
		r.Header.Write(w)
	}))
	t.Cleanup(echo.Close)
	web := harness.FreeAddr(t)
	replacements = append(replacements, ":8000", web, "127.0.0.1:9001", echo.Listener.Addr().String())
	file := harness.AddedToReadme(t, harness.CodeBlocks(patternSection(t, heading), "yaml"))
	file = strings.NewReplacer("demo: {}", "endpoints: [{address: '127.0.0.1:9001'}]", "limit: 5", "limit: 500").Replace(file)
	file = strings.NewReplacer(replacements...).Replace(file)
	return harness.Start(t, harness.Base+file, map[string]string{"web": web})
}

func TestPatterns(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	term.Run("curl -si "+startPattern(t, "HSTS").URL("/"), 0, "Strict-Transport-Security: max-age=31536000")

	w := startPattern(t, "The client's address", "10.0.0.0/8", "127.0.0.1")
	term.Run("curl -s -H 'X-Real-IP: forged' "+w.URL("/"), 0, "X-Real-Ip: 127.0.0.1\r")
	term.Run("curl -s -H 'X-Forwarded-For: 2001:db8::7' "+w.URL("/"), 0, "X-Real-Ip: 2001:db8::7\r")

	w = startPattern(t, "Redirects")
	term.Run("curl -si -H 'Host: www.example.com' "+w.URL("/a?b"), 0, " 308 ", "Location: https://example.com/a?b\r")
	term.Run("curl -si "+w.URL("/blog/2024/a/b"), 0, " 301 ", "Location: /posts/a/b?year=2024\r")

	page := filepath.Join(term.Dir, "page.html")
	harness.NoError(t, os.WriteFile(page, []byte("<p>Later"), 0o600))
	w = startPattern(t, "Error pages", "busy.html", page, "error.html", page, "limit: 500", "limit: 1", "window: 1m", "window: 100h")
	term.Run("curl -si -H 'Accept: text/html' '"+w.URL("/[1-2]'"), 0, " 429 ", "Retry-After: ", "text/html", "<p>Later")
	term.Run("curl -si "+w.URL("/"), 0, " 429 ", "application/problem+json")
	harness.NoError(t, os.WriteFile(page, []byte("<p>Edited"), 0o600))
	term.Run("weir reload --admin "+w.Addr("admin")+" && curl -s -H 'Accept: text/html' "+w.URL("/"), 0, "<p>Edited")
}

// TestPatternOfALogin has the real oauth2-proxy, and a stand-in provider that signs everybody in as Ann.
func TestPatternOfALogin(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("oauth2-proxy"); err != nil {
		t.Skip("oauth2-proxy is not in the PATH: conda-forge has it")
	}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/login" {
			http.Redirect(w, r, r.FormValue("redirect_uri")+"?code=1&state="+url.QueryEscape(r.FormValue("state")), http.StatusFound)
			return
		}
		fmt.Fprint(w, `{"access_token": "a", "email": "ann@example.com"}`)
	}))
	defer provider.Close()
	const heading = "A login with oauth2-proxy"
	address := harness.FreeAddr(t)
	command := strings.TrimSpace(harness.CodeBlocks(patternSection(t, heading), "sh")) + fmt.Sprintf(" --http-address=%s --provider=keycloak "+
		"--login-url=%[2]s/login --redeem-url=%[2]s/token --validate-url=%[2]s/user --client-id=a --client-secret=b "+
		"--email-domain=example.com --cookie-secret=0123456789abcdef --cookie-secure=false >&2", address, provider.URL)
	harness.Terminal{T: t, Dir: t.TempDir()}.Start(command, "Cookie settings")
	w := startPattern(t, heading, "127.0.0.1:4180", address)

	jar, err := cookiejar.New(nil)
	harness.NoError(t, err)
	_, body, err := harness.TryFetch(&http.Client{Jar: jar, Timeout: 10 * time.Second}, "GET", w.URL("/orders?page=2"), "")
	harness.NoError(t, err)
	if !strings.HasPrefix(body, "/orders?page=2\n") || !strings.Contains(body, "Weir-Customer: ann@example.com") {
		t.Errorf("after the login, the application got:\n%s", body)
	}
	harness.Terminal{T: t}.Run("curl -si -H 'X-Auth-Request-Email: eve@example.com' "+w.URL("/orders"), 0, " 302 ")
}
