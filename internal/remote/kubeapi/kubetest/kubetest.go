// Package kubetest is a mock Kubernetes API server on loopback, for tests. It lists and watches EndpointSlices and Secrets.
package kubetest

import (
	"encoding/json"
	"encoding/pem"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Namespace is the namespace of the mock's service account.
const Namespace = "edge"

// Secrets is the collection of Secrets in Namespace.
const Secrets = "/api/v1/namespaces/" + Namespace + "/secrets"

const token = "mock-token"

// Slices returns the collection of EndpointSlices in a namespace.
func Slices(namespace string) string {
	return "/apis/discovery.k8s.io/v1/namespaces/" + namespace + "/endpointslices"
}

// Object is a Kubernetes object.
type Object map[string]any

func (o Object) metadata() Object { return o["metadata"].(Object) }

func (o Object) name() string { return o.metadata()["name"].(string) }

// Slice returns an EndpointSlice with one IPv4 pod at address, which has a port.
func Slice(name, service, address string) Object {
	pod := netip.MustParseAddrPort(address)
	return Object{
		"metadata":    Object{"name": name, "labels": Object{"kubernetes.io/service-name": service}},
		"addressType": "IPv4",
		"ports":       []Object{{"port": pod.Port()}},
		"endpoints":   []Object{{"addresses": []netip.Addr{pod.Addr()}}},
	}
}

// Secret returns a Secret with one key.
func Secret(name, key string, value []byte) Object {
	return Object{"metadata": Object{"name": name}, "data": Object{key: value}}
}

// Server is the mock. It is safe for concurrent use.
type Server struct {
	*httptest.Server
	Account string // Account is the directory of a service account for the server.

	mu       sync.Mutex
	objects  map[string]map[string]Object // by collection and name
	events   []event                      // A resource version is a length of this list.
	expired  int                          // Watches can't start before this version.
	changed  chan struct{}                // Each event closes and replaces this channel.
	refusals map[string]int
	counts   Counts
}

type event struct {
	collection string
	Type       string `json:"type"`
	Object     Object `json:"object"`
}

// Counts says what the server has seen.
type Counts struct {
	Connections int // ever opened
	Lists       int // requests, including each page
	Refusals    int
	Watches     int // open now
}

// Start returns a server that speaks HTTP/2, and ends with the test.
func Start(t testing.TB) *Server {
	s := &Server{
		Account:  t.TempDir(),
		objects:  map[string]map[string]Object{},
		changed:  make(chan struct{}),
		refusals: map[string]int{},
	}
	s.Server = httptest.NewUnstartedServer(s)
	s.EnableHTTP2 = true
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			s.update(func() { s.counts.Connections++ })
		}
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	for name, content := range map[string]string{"ca.crt": string(ca), "token": token, "namespace": Namespace} {
		if err := os.WriteFile(filepath.Join(s.Account, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// Env returns the variables by which a pod finds the server.
func (s *Server) Env() map[string]string {
	host, port, _ := net.SplitHostPort(s.Listener.Addr().String()) // A listener's address has both.
	return map[string]string{"KUBERNETES_SERVICE_HOST": host, "KUBERNETES_SERVICE_PORT": port}
}

func (s *Server) update(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// Counts returns the current counts.
func (s *Server) Counts() (c Counts) {
	s.update(func() { c = s.counts })
	return c
}

// Put creates or replaces an object, and takes it over.
func (s *Server) Put(collection string, o Object) {
	s.update(func() {
		if s.objects[collection] == nil {
			s.objects[collection] = map[string]Object{}
		}
		kind := "ADDED"
		if s.objects[collection][o.name()] != nil {
			kind = "MODIFIED"
		}
		s.objects[collection][o.name()] = o
		s.recordLocked(event{collection, kind, o})
	})
}

// Delete removes an object.
func (s *Server) Delete(collection, name string) {
	s.update(func() {
		last := maps.Clone(s.objects[collection][name])
		last["metadata"] = maps.Clone(last.metadata())
		delete(s.objects[collection], name)
		s.recordLocked(event{collection, "DELETED", last})
	})
}

func (s *Server) recordLocked(e event) {
	s.events = append(s.events, e)
	e.Object.metadata()["resourceVersion"] = strconv.Itoa(len(s.events))
	close(s.changed)
	s.changed = make(chan struct{})
}

// Refuse answers new requests for a collection with status, or serves them again if that is 0. "" stands for all collections.
func (s *Server) Refuse(collection string, status int) {
	s.update(func() { s.refusals[collection] = status })
}

// Expire ends all watches with a 410, so that they miss the events that follow.
func (s *Server) Expire() {
	s.update(func() {
		s.expired = len(s.events) + 1
		s.recordLocked(event{Object: Object{"metadata": Object{}}})
	})
}

// ServeHTTP implements http.Handler. Like a Role with resourceNames, it refuses to list all Secrets.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	only, isSelective := strings.CutPrefix(r.FormValue("fieldSelector"), "metadata.name=")
	selects := func(o Object) bool { return !isSelective || o.name() == only }
	var status int
	s.update(func() {
		status = max(s.refusals[r.URL.Path], s.refusals[""])
		if status != 0 {
			s.counts.Refusals++
		}
	})
	switch {
	case r.Header.Get("Authorization") != "Bearer "+token:
		w.WriteHeader(http.StatusUnauthorized)
	case status != 0:
		w.WriteHeader(status)
	case r.URL.Path == Secrets && !isSelective:
		w.WriteHeader(http.StatusForbidden)
	case r.FormValue("watch") == "":
		_ = json.NewEncoder(w).Encode(s.list(r, selects)) // Encode fails only if the client has disconnected.
	default:
		s.watch(w, r, selects)
	}
}

func (s *Server) list(r *http.Request, selects func(Object) bool) Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Lists++
	kind := "EndpointSliceList"
	if r.URL.Path == Secrets {
		kind = "SecretList"
	}
	limit, _ := strconv.Atoi(r.FormValue("limit")) // 0 means all.
	metadata := Object{"resourceVersion": strconv.Itoa(len(s.events))}
	var items []Object
	all := s.objects[r.URL.Path]
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if name < r.FormValue("continue") || !selects(all[name]) {
			continue
		}
		if len(items) == limit && limit > 0 {
			metadata["continue"] = name
			break
		}
		items = append(items, all[name])
	}
	return Object{"kind": kind, "metadata": metadata, "items": items}
}

func (s *Server) watch(w http.ResponseWriter, r *http.Request, selects func(Object) bool) {
	s.update(func() { s.counts.Watches++ })
	defer s.update(func() { s.counts.Watches-- })
	version, _ := strconv.Atoi(r.FormValue("resourceVersion"))
	out := json.NewEncoder(w) // A write error also ends the request's context.
	for {
		s.mu.Lock()
		news, changed := s.events[version:], s.changed
		isExpired := version < s.expired
		s.mu.Unlock()
		if isExpired {
			_ = out.Encode(event{Type: "ERROR", Object: Object{"kind": "Status", "code": http.StatusGone, "message": "too old"}})
			return
		}
		for _, e := range news {
			if e.collection == r.URL.Path && selects(e.Object) {
				_ = out.Encode(e)
			}
		}
		version += len(news)
		w.(http.Flusher).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}
