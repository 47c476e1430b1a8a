package discovery

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// apiServer serves the EndpointSlices of the Service shop/api.
type apiServer struct {
	*httptest.Server
	account string      // a service account's directory
	events  chan string // for the open watch; "" ends it

	mu       sync.Mutex
	token    string
	list     string
	refusals map[string]int // by verb
	lists    int
}

func sliceJSON(name, version string, ips ...string) string {
	var pods []string
	for _, ip := range ips {
		pods = append(pods, fmt.Sprintf(`{"addresses": [%q], "zone": "a"}`, ip))
	}
	return fmt.Sprintf(`{"metadata": {"name": %q, "resourceVersion": %q, "labels": {"kubernetes.io/service-name": "api"}}, `+
		`"addressType": "IPv4", "ports": [{"port": 80}], "endpoints": [%s]}`,
		name, version, strings.Join(pods, ","))
}

func newAPIServer(t *testing.T) *apiServer {
	s := &apiServer{account: t.TempDir(), events: make(chan string), list: sliceJSON("a", "1", "10.0.0.1")}
	s.Server = httptest.NewUnstartedServer(s)
	s.EnableHTTP2 = true
	s.StartTLS()
	t.Cleanup(s.Close)
	s.save(t, "ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	s.save(t, "namespace", "shop")
	s.rotate(t, "first")
	return s
}

func (s *apiServer) save(t *testing.T, name, content string) {
	if err := os.WriteFile(filepath.Join(s.account, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (s *apiServer) rotate(t *testing.T, token string) {
	s.save(t, "token", token+"\r\n")
	s.change(func() { s.token = token })
}

func (s *apiServer) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	verb := "list"
	if r.FormValue("watch") != "" {
		verb = "watch"
	}
	s.mu.Lock()
	token, list, status := s.token, s.list, s.refusals[verb]
	if verb == "list" {
		s.lists++
	}
	s.mu.Unlock()
	isOurs := r.URL.Path == "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices" &&
		r.FormValue("labelSelector") == "kubernetes.io/service-name"
	switch {
	case r.Header.Get("Authorization") != "Bearer "+token:
		http.Error(w, `{"message": "Unauthorized"}`, http.StatusUnauthorized)
	case status != 0:
		http.Error(w, `{"message": "cannot `+verb+`"}`, status)
	case !isOurs:
		http.NotFound(w, r)
	case verb == "list":
		fmt.Fprintf(w, `{"kind": "EndpointSliceList", "metadata": {"resourceVersion": "1"}, "items": [%s]}`, list)
	default:
		s.stream(w, r)
	}
}

func (s *apiServer) stream(w http.ResponseWriter, r *http.Request) {
	for {
		w.(http.Flusher).Flush()
		select {
		case event := <-s.events:
			if event == "" {
				return
			}
			fmt.Fprintln(w, event)
		case <-r.Context().Done():
			return
		}
	}
}

func (s *apiServer) send(kind, object string) {
	s.events <- fmt.Sprintf(`{"type": %q, "object": %s}`, kind, object)
}

// outside returns the options of a gateway that is not in the cluster.
func (s *apiServer) outside() KubernetesOptions {
	return KubernetesOptions{
		Service:   "api",
		Namespace: "shop",
		APIServer: s.URL + "/",
		TokenFile: filepath.Join(s.account, "token"),
		CA:        filepath.Join(s.account, "ca.crt"),
	}
}

func TestWatchAppliesChanges(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	w := start(t, Kubernetes(s.outside()))
	if e := w.State().Endpoints; len(e) != 1 || e[0].Host != "api.shop.svc" || e[0].Zone != "a" {
		t.Fatalf("after the first look-up: %+v", w.State())
	}
	s.send("ADDED", sliceJSON("b", "2", "10.0.0.2", "10.0.0.1"))
	s.send("BOOKMARK", `{"metadata": {"resourceVersion": "3"}}`)
	becomes(t, w, "10.0.0.1:80 10.0.0.2:80", false, "")
	s.send("MODIFIED", sliceJSON("b", "4", "10.0.0.3"))
	s.send("DELETED", sliceJSON("a", "5", "10.0.0.1"))
	becomes(t, w, "10.0.0.3:80", false, "")
	s.send("MODIFIED", sliceJSON("b", "6"))
	becomes(t, w, "", false, "no pods are ready")
	s.change(func() {
		if s.lists != 1 {
			t.Errorf("%d lists, want 1", s.lists)
		}
	})
}

func TestExpiredWatchListsAgain(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	var log strings.Builder
	o := s.outside()
	o.Log = slog.New(slog.NewTextHandler(&log, nil))
	w := NewWatcher(Kubernetes(o), o.Log, func() {})
	defer w.Stop()
	w.Start()
	w.Await(t.Context())
	s.change(func() { s.list = sliceJSON("b", "9", "10.0.0.2") })
	s.send("ERROR", `{"kind": "Status", "code": 410, "message": "too old resource version"}`)
	becomes(t, w, "10.0.0.2:80", false, "")
	w.Stop()
	if strings.Contains(log.String(), "WARN") {
		t.Errorf("410 counts as an outage:\n%s", &log)
	}
}

func TestOutageKeepsTheList(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	w := start(t, Kubernetes(s.outside()))
	s.send("BOOKMARK", `{}`) // the watch is open
	s.change(func() { s.refusals = map[string]int{"list": 503, "watch": 503} })
	s.events <- ""
	becomes(t, w, "10.0.0.1:80", true, "returned 503")

	successor := NewWatcher(Kubernetes(s.outside()), slog.New(slog.DiscardHandler), func() {})
	successor.Inherit(w)
	becomes(t, successor, "10.0.0.1:80", true, "has not finished")

	s.change(func() {
		s.refusals = nil
		s.list = sliceJSON("a", "2", "10.0.0.2")
	})
	becomes(t, w, "10.0.0.2:80", false, "")
}

func TestRightToListAlone(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	s.refusals = map[string]int{"watch": 403}
	w := start(t, Kubernetes(s.outside()))
	const advice = "(cannot watch): grant the `list` and `watch` permissions on endpointslices.discovery.k8s.io in the namespace shop"
	becomes(t, w, "10.0.0.1:80", true, advice)
	s.change(func() { s.list = sliceJSON("a", "2", "10.0.0.2") })
	becomes(t, w, "10.0.0.2:80", true, advice)
}

func TestServiceAccount(t *testing.T) {
	s := newAPIServer(t)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	becomes(t, start(t, newService(KubernetesOptions{Service: "api"}, s.account)), "", true, "is not running in a pod")

	host, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	becomes(t, start(t, newService(KubernetesOptions{Service: "api"}, t.TempDir())), "", true, "automountServiceAccountToken")

	w := start(t, newService(KubernetesOptions{Service: "api"}, s.account))
	becomes(t, w, "10.0.0.1:80", false, "")
	s.send("BOOKMARK", `{}`)
	s.rotate(t, "second")
	s.change(func() { s.list = sliceJSON("a", "2", "10.0.0.2") })
	s.send("ERROR", `{"message": "Unauthorized"}`)
	becomes(t, w, "10.0.0.2:80", false, "")
}

func TestServerThatIsNoAPIServer(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	t.Cleanup(server.Close)
	becomes(t, start(t, Kubernetes(KubernetesOptions{Service: "api", APIServer: server.URL})), "", true, "did not return a list of EndpointSlices")
}
