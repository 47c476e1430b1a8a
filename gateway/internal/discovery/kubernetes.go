package discovery

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"weir/internal/backoff"
	"weir/internal/outbound"
	"weir/internal/textfile"
)

const (
	maxList  = 64 << 20 // bytes of all slices of a Service
	maxEvent = 4 << 20  // bytes of one slice; etcd stores 1.5 MiB at most

	listTimeout = 30 * time.Second
	watchTime   = 2 * time.Minute // until the API server ends a watch, and checks the credentials again; up to twice that
)

// KubernetesOptions describes a Service, and how to reach the API server.
type KubernetesOptions struct {
	Service   string
	Namespace string // empty: the pod's own, or "default" with APIServer
	Port      string // a port's name, the pods' number, or empty for the only one
	Family    string // ipv4 or ipv6; anything else chooses by itself

	APIServer string // URL; empty for the pod's own cluster and service account, which also replace the next two
	TokenFile string
	TLS       outbound.TLSOptions
}

// Kubernetes returns a source that lists and watches a Service's EndpointSlices. It connects to nothing, and needs no cluster.
func Kubernetes(o KubernetesOptions) Source { return newService(o, serviceAccountDir) }

type service struct {
	name, namespace string
	selection       selection
	api             *apiClient
}

func newService(o KubernetesOptions, accountDir string) *service {
	api := newAPIClient(o, accountDir)
	s := &service{name: o.Service, namespace: cmp.Or(o.Namespace, api.namespace, "default"), api: api}
	s.selection = selection{host: s.name + "." + s.namespace + ".svc", port: o.Port, family: o.Family}
	return s
}

func (s *service) String() string {
	text := "Service " + s.namespace + "/" + s.name
	if s.selection.port != "" {
		text += ":" + s.selection.port
	}
	return text
}

// follow lists, and then watches until that fails. Only a request that fails is an outage. A watch that breaks or expires
// (410) is routine, and the next list mends it.
func (s *service) follow(ctx context.Context, w *Watcher) {
	defer s.api.close()
	f := &follower{service: s, watcher: w}
	retry := backoff.Backoff{Min: minRetry, Max: maxRetry}
	for {
		if err := f.list(ctx); err != nil {
			w.failed(s.advise(err))
		} else {
			began := time.Now()
			for f.watch(ctx) {
			}
			if time.Since(began) > maxRetry {
				retry.Reset()
			}
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return
		}
	}
}

// advise adds what to do about a refusal.
func (s *service) advise(err error) error {
	switch statusOf(err) {
	case http.StatusUnauthorized:
		return fmt.Errorf("%w: check the token or the client certificate", err)
	case http.StatusForbidden:
		return fmt.Errorf("%w: grant the `list` and `watch` permissions on endpointslices.discovery.k8s.io in the namespace %s", err, s.namespace)
	}
	return err
}

// follower holds a Service's slices as of one resource version.
type follower struct {
	*service
	watcher *Watcher

	slices     map[string]endpointSlice // by name
	version    string
	watchError error // why the last watch failed; lists alone follow changes only slowly
}

func (f *follower) report() {
	a := f.selection.endpoints(f.slices)
	a.doubt = f.watchError
	f.watcher.found(a)
}

func (f *follower) setWatchError(err error) {
	f.watchError = f.advise(err)
	f.report()
}

func (f *follower) get(ctx context.Context, query url.Values) (*http.Response, error) {
	query.Set("labelSelector", "kubernetes.io/service-name="+f.name)
	return f.api.get(ctx, "/apis/discovery.k8s.io/v1/namespaces/"+f.namespace+"/endpointslices?"+query.Encode())
}

func (f *follower) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	response, err := f.get(ctx, url.Values{})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := textfile.ReadAll(response.Body, maxList)
	if err != nil {
		return fmt.Errorf("reading the EndpointSlices: %w", err)
	}
	var list struct {
		Kind     string
		Metadata metadata
		Items    []endpointSlice
	}
	if err := json.Unmarshal(body, &list); err != nil || list.Kind != "EndpointSliceList" {
		return fmt.Errorf("%s did not return a list of EndpointSlices: check that it is a Kubernetes API server", f.api.server)
	}
	f.version = list.Metadata.ResourceVersion
	f.slices = map[string]endpointSlice{}
	for _, slice := range list.Items {
		f.slices[slice.Metadata.Name] = slice
	}
	f.report()
	return nil
}

// watch applies changes until the watch ends. It reports whether another can go on from there.
func (f *follower) watch(ctx context.Context) (resume bool) {
	began := time.Now()
	duration := backoff.Between(watchTime, 2*watchTime)
	ctx, cancel := context.WithTimeout(ctx, duration+listTimeout)
	defer cancel()
	response, err := f.get(ctx, url.Values{
		"watch":               {"true"},
		"allowWatchBookmarks": {"true"},
		"resourceVersion":     {f.version},
		"timeoutSeconds":      {strconv.Itoa(int(duration.Seconds()))},
	})
	if err != nil {
		if statusOf(err) != http.StatusGone {
			f.setWatchError(err)
		}
		return false
	}
	defer response.Body.Close()
	f.setWatchError(nil)

	events := bufio.NewScanner(response.Body)
	events.Buffer(nil, maxEvent)
	for events.Scan() {
		if err := f.apply(events.Bytes()); err != nil {
			f.watcher.log.Debug("listing the EndpointSlices again", "why", err)
			return false
		}
	}
	return events.Err() == nil && time.Since(began) > time.Second // one that ends at once needs a pause
}

// apply takes one event of a watch.
func (f *follower) apply(line []byte) error {
	var event struct {
		Type   string
		Object struct {
			endpointSlice
			Message string // of an error
		}
	}
	if err := json.Unmarshal(line, &event); err != nil {
		return err
	}
	slice := event.Object.endpointSlice
	switch event.Type {
	case "ADDED", "MODIFIED":
		f.slices[slice.Metadata.Name] = slice
	case "DELETED":
		delete(f.slices, slice.Metadata.Name)
	case "BOOKMARK":
	default:
		return errors.New(event.Object.Message)
	}
	f.version = slice.Metadata.ResourceVersion
	f.report()
	return nil
}
