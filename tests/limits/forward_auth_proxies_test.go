package limits

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/tests/fixtures"
	"weir/tests/harness"
)

// proxyProgram is a program that runs a recipe.
type proxyProgram struct {
	proxy      string // the value of decide
	path       string // empty for nginx
	noSnippets bool   // ingress-nginx has its default settings
}

func (p proxyProgram) isNginx() bool { return strings.HasSuffix(p.proxy, "nginx") }

// withEachProxy runs a subtest for each recipe. Traefik and Caddy get one for each copy in the PATH, such as Debian's and a newer one.
func withEachProxy(t *testing.T, test func(*testing.T, proxyProgram)) {
	for proxy := range recipes {
		paths := programsInPath(proxy)
		if len(paths) == 0 || proxy == "nginx" {
			paths = []string{""}
		}
		for _, path := range paths {
			t.Run(proxy, func(t *testing.T) {
				t.Parallel()
				program := proxyProgram{proxy: proxy, path: path}
				if path == "" && !program.isNginx() {
					t.Skip(proxy, "is not in the PATH: conda-forge has it")
				}
				t.Log(path)
				test(t, program)
			})
		}
	}
}

func programsInPath(name string) (paths []string) {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		path, err := filepath.EvalSymlinks(filepath.Join(dir, name))
		if err != nil || slices.Contains(paths, path) {
			continue
		}
		if _, err := exec.LookPath(path); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// ingressNginxConfig configures nginx to send what ingress-nginx sends for an Ingress.
// The fields are those of the controller's rootfs/etc/nginx/template/nginx.tmpl.
func ingressNginxConfig(t *testing.T, manifest string, snippets bool) string {
	var ingress struct {
		Metadata struct{ Annotations map[string]string }
	}
	harness.NoError(t, yaml.Unmarshal([]byte(manifest), &ingress))
	annotation := func(name string) string {
		if strings.HasSuffix(name, "-snippet") && !snippets {
			return ""
		}
		return ingress.Metadata.Annotations["nginx.ingress.kubernetes.io/"+name]
	}
	var identity, always string
	for i, name := range strings.Split(annotation("auth-response-headers"), ",") {
		variable := strings.ToLower(strings.ReplaceAll(name, "-", "_"))
		identity += fmt.Sprintf("auth_request_set $field%d $upstream_http_%s; proxy_set_header %s $field%[1]d;\n", i, variable, name)
	}
	if annotation("auth-always-set-cookie") == "true" {
		always = "always"
	}
	headerBuffers := "4 8k"
	if advice := regexp.MustCompile(`large-client-header-buffers: "(.+?)"`).FindStringSubmatch(manifest); advice != nil {
		headerBuffers = advice[1]
	}
	// Controller 1.13.0 writes 8k if the annotation is missing.
	busyBuffers := cmp.Or(annotation("proxy-busy-buffers-size"), "8k")
	return `large_client_header_buffers ` + headerBuffers + `;
server {
  listen 8000;
  proxy_buffer_size ` + annotation("proxy-buffer-size") + `;
  proxy_buffers 4 ` + annotation("proxy-buffer-size") + `;
  proxy_busy_buffers_size ` + busyBuffers + `;
  ` + annotation("server-snippet") + `
  location = /_auth {
    internal;
    proxy_http_version 1.1;
    proxy_pass_request_body off;
    proxy_set_header Host weir.default.svc.cluster.local;
    proxy_set_header Content-Length "";
    proxy_set_header X-Forwarded-Proto "";
    proxy_set_header X-Forwarded-For $remote_addr;
    proxy_set_header X-Real-IP $remote_addr;
    proxy_set_header X-Request-ID $request_id;
    proxy_set_header X-Original-Method $request_method;
    proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
    proxy_set_header X-Auth-Request-Redirect $request_uri;
    proxy_set_header X-Sent-From nginx-ingress-controller;
    set $target ` + strings.Replace(annotation("auth-url"), "weir.default.svc.cluster.local:8082", "127.0.0.1:8081", 1) + `;
    proxy_pass $target;
  }
  location / {
    auth_request /_auth;
    auth_request_set $auth_cookie $upstream_http_set_cookie;
    add_header Set-Cookie $auth_cookie ` + always + `;
    ` + identity + annotation("configuration-snippet") + `
    proxy_set_header Host $http_host;
    proxy_set_header X-Forwarded-Host $http_host;
    proxy_pass http://127.0.0.1:3000;
  }
}`
}

// The recipes run behind a load balancer at 127.0.0.3, with the changes that the manual names, and before a login service.
func TestRecipesWithALoginServiceAndALoadBalancer(t *testing.T) {
	t.Parallel()
	withEachProxy(t, testRecipeWithLogin)
}

func testRecipeWithLogin(t *testing.T, program proxyProgram) {
	const expires = "; Path=/; Expires=Fri, 01 Jan 2100 00:00:00 GMT"
	session := []string{
		"_oauth2_proxy_0=" + strings.Repeat("a", 3900) + expires,
		"_oauth2_proxy_1=" + strings.Repeat("b", 3900) + expires,
		"_oauth2_proxy=c" + expires,
		"authelia_session=d",
	}
	var split []string
	for i := range 4 {
		split = append(split, fmt.Sprintf("_oauth2_proxy_%d=%s%s", i, strings.Repeat("s", 3900), expires))
	}
	service := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Set-Cookie"] = session
		if r.Header.Get("Cookie") == "split=1" {
			w.Header()["Set-Cookie"] = split
		}
		if r.Header.Get("Cookie") == "" {
			w.Header().Set("Location", "/sign-in?next=1")
			w.WriteHeader(http.StatusFound)
		}
	})
	endpoint := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Set-Cookie", "own=1")
		if r.URL.RawQuery == "missing" {
			w.WriteHeader(http.StatusNotFound)
		}
		if body, _ := io.ReadAll(r.Body); r.URL.Path == "/login" && r.Method+" "+string(body) != "POST a=b" {
			t.Errorf("the endpoint got %s with the body %q", r.Method, body)
		}
		if text := fmt.Sprint(r.Header); strings.Contains(text, "authelia_session") {
			t.Errorf("the endpoint got the new cookies: %s", text)
		}
	})
	config := strings.NewReplacer("127.0.0.1/32", "127.0.0.1/32, 127.0.0.3/32", "https://new.test/", "/new").Replace(decidingConfig)
	w := harness.Start(t, config, map[string]string{"proxy": program.proxy, "service": service.Addr})
	changes := []string{
		"listen 8000;", "listen 8000; set_real_ip_from 127.0.0.3; real_ip_header X-Forwarded-For;",
		"method GET", "method GET\ntrusted_proxies 127.0.0.3",
	}
	address := startRecipe(t, program, w.Addr("web"), endpoint.Addr, changes, "--entrypoints.web.forwardedHeaders.trustedIPs=127.0.0.3")
	ask := func(status int, method, path string, fields ...string) http.Header {
		t.Helper()
		sent := map[string]string{"POST": "a=b"}[method]
		resp, body, err := harness.TryFetch(clientAt("127.0.0.3"), method, "http://"+address+path, sent, append(fields, "Host: shop.test")...)
		harness.NoError(t, err)
		if resp.StatusCode != status {
			t.Errorf("%s %s %q: %d, want %d\n%s", method, path, fields, resp.StatusCode, status, body)
		}
		return resp.Header
	}
	setsCookies := func(h http.Header, want ...string) {
		t.Helper()
		if got := h["Set-Cookie"]; !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("the client got the cookies %.40q, want %.40q", got, want)
		}
	}

	setsCookies(ask(200, "GET", "/staff", "Cookie: old=1"), append(session, "own=1")...)
	setsCookies(ask(404, "GET", "/staff?missing", "Cookie: old=1"), append(session, "own=1")...)
	setsCookies(ask(200, "GET", "/staff", "Cookie: split=1"), append(split, "own=1")...)
	setsCookies(ask(200, "GET", "/open/a"), "own=1")
	setsCookies(ask(302, "GET", "/staff"), session...)
	for path, want := range map[string]string{"/staff": "/sign-in?next=1", "/moved": "/new"} {
		if got := ask(302, "GET", path).Get("Location"); got != want {
			t.Errorf("%s redirects to %q, want %q", path, got, want)
		}
	}

	// Each client has its own limit. The load balancer passes on what a client says about itself.
	ask(200, "POST", "/login", "X-Forwarded-For: 192.0.2.1")
	ask(200, "POST", "/login", "X-Forwarded-For: 192.0.2.1")
	ask(200, "POST", "/login", "X-Forwarded-For: 192.0.2.2")
	ask(429, "POST", "/login", "X-Forwarded-For: 192.0.2.9, 192.0.2.1", "X-Forwarded-Uri: /open/a", "X-Forwarded-Method: GET",
		"X-Forwarded-Host: other.test")
}

// Entra ID's token with 200 groups has 11 kB, and oauth2-proxy splits a session of that size into three cookies.
func TestRecipesPassLargeTokensAndCookies(t *testing.T) {
	t.Parallel()
	withEachProxy(t, testRecipeWithLargeFields)
}

func testRecipeWithLargeFields(t *testing.T, program proxyProgram) {
	token := "Bearer " + strings.Repeat("t", 11000)
	part := strings.Repeat("c", 3900)
	cookies := fmt.Sprintf("_oauth2_proxy_0=%s; _oauth2_proxy_1=%[1]s; _oauth2_proxy_2=%[1]s", part)
	credentials := func(r *http.Request) string { return r.Header.Get("Authorization") + r.Header.Get("Cookie") }
	service := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains([]string{token, cookies, token + cookies}, credentials(r)) {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	endpoint := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.WriteString(w, credentials(r)); err != nil {
			t.Error(err)
		}
	})
	config := strings.Replace(decidingConfig, "listeners: [",
		`listeners: [{name: small, address: "@small", decide: @proxy, refuse_preflights: false, limits: {header_bytes: 16KiB}}, `, 1)
	w := harness.Start(t, config, map[string]string{"proxy": program.proxy, "service": service.Addr})
	small := startRecipe(t, program, w.Addr("small"), endpoint.Addr, nil)
	usual := startRecipe(t, program, w.Addr("web"), endpoint.Addr, nil)
	passes := func(address, want string, fields ...string) {
		t.Helper()
		resp, body := harness.Fetch(t, "GET", "http://"+address+"/staff", "", fields...)
		if resp.StatusCode != http.StatusOK || body != want {
			t.Errorf("%.30q: %d with %d bytes, want 200 with %d\n%.200s", fields, resp.StatusCode, len(body), len(want), body)
		}
	}
	both := []string{"Authorization: " + token, "Cookie: " + cookies}
	passes(small, token, both[0])
	passes(small, cookies, both[1])
	passes(usual, token+cookies, both...)

	// Together they exceed the small listener's header_bytes.
	resp, body := harness.Fetch(t, "GET", "http://"+small+"/staff", "", both...)
	if resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge || !strings.Contains(body, "16KiB") {
		t.Errorf("a token and cookies: %d %.200s, want 431 with the limit", resp.StatusCode, body)
	}
}

func TestIngressNginxWithoutSnippets(t *testing.T) {
	t.Parallel()
	endpoint := harness.Serve(t, func(http.ResponseWriter, *http.Request) {})
	config := strings.Replace(decidingConfig, "listeners: [", `listeners: [{name: plain, address: "@plain", decide: nginx, refuse_preflights: false}, `, 1)
	w := harness.Start(t, config, map[string]string{"proxy": "ingress-nginx"})
	address := startRecipe(t, proxyProgram{proxy: "ingress-nginx", noSnippets: true}, w.Addr("web"), endpoint.Addr, nil)
	for _, c := range []struct {
		head   string
		status int
	}{
		{"GET /paid/a HTTP/1.1\r\nHost: shop.test\r\nX-Original-URI: /open/a", 401},
		{"GET /paid/a HTTP/1.1\r\nHost: shop.test\r\nX-Api-Key: " + fixtures.DecidedKey, 200},
		{"POST /login HTTP/1.1\r\nHost: shop.test:8000", 200},
		{"POST http://shop.test/login HTTP/1.1\r\nHost: other.test", 200},
		{"POST /login HTTP/1.1\r\nHost: shop.test", 403},
		{"GET http://shop.test?/open/a HTTP/1.1\r\nHost: shop.test", 403},
	} {
		conn, err := net.Dial("tcp", address)
		harness.NoError(t, err)
		_, err = fmt.Fprint(conn, c.head, "\r\n\r\n")
		harness.NoError(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		harness.NoError(t, err)
		harness.NoError(t, resp.Body.Close())
		harness.NoError(t, conn.Close())
		if resp.StatusCode != c.status {
			t.Errorf("%q: %d, want %d", c.head, resp.StatusCode, c.status)
		}
	}

	_, body := harness.Fetch(t, "GET", "http://"+w.Addr("plain"), "",
		"X-Original-Method: GET", "X-Original-URL: http://shop.test/open/a", "X-Forwarded-For: 192.0.2.1")
	if !strings.Contains(body, "set `decide` to `ingress-nginx`") {
		t.Errorf("a listener for plain nginx gives no advice: %s", body)
	}
}

// A configuration of nginx that doesn't ask for numbered cookies may read them by name.
func TestNginxGetsNumberedCookiesOnlyIfItAsks(t *testing.T) {
	t.Parallel()
	cookies := []string{"a=1", "b=2"}
	service := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Header()["Set-Cookie"] = cookies })
	w := harness.Start(t, decidingConfig, map[string]string{"proxy": "nginx", "service": service.Addr})
	resp, _ := harness.Fetch(t, "GET", w.URL("/"), "", "X-Original-Method: GET", "X-Original-URI: /staff", "X-Forwarded-For: 192.0.2.1")
	if !slices.Equal(resp.Header["Set-Cookie"], cookies) {
		t.Errorf("got %v", resp.Header)
	}
}
