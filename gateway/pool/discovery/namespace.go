package discovery

import (
	"context"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"sync"

	"weir/internal/remote/kubeapi"
)

// serviceLabel names the Service that an EndpointSlice belongs to.
const serviceLabel = "kubernetes.io/service-name"

// namespaceID identifies a watch. Pools with other credentials may have other rights, so they don't share it.
type namespaceID struct {
	access kubeapi.Access
	name   string
}

// namespaces holds the watches that are in use.
var namespaces = struct {
	sync.Mutex
	byID map[namespaceID]*namespace
}{byID: map[namespaceID]*namespace{}}

// namespace holds the EndpointSlices of a namespace, and wakes the sources whose Service has changed.
// It is safe for concurrent use.
type namespace struct {
	id      namespaceID
	users   int // The mutex of namespaces guards it.
	retry   chan struct{}
	end     func()
	running sync.WaitGroup

	mu          sync.Mutex
	byService   map[string]map[string]endpointSlice // The inner key is the slice's name. The map is nil before the first list.
	serviceOf   map[string]string                   // by the slice's name
	problem     error                               // why the slices may be outdated
	subscribers map[string][]chan struct{}          // by Service
}

// acquireNamespace returns the watch of a namespace, and starts it for its first user. Call release when done.
func acquireNamespace(id namespaceID, log *slog.Logger) *namespace {
	namespaces.Lock()
	defer namespaces.Unlock()
	n := namespaces.byID[id]
	if n == nil {
		n = &namespace{id: id, retry: make(chan struct{}, 1), subscribers: map[string][]chan struct{}{}}
		n.start(log)
		namespaces.byID[id] = n
	}
	n.users++
	return n
}

func (n *namespace) start(log *slog.Logger) {
	watch := kubeapi.Watch{
		Access:   n.id.access,
		Path:     "/apis/discovery.k8s.io/v1/namespaces/" + n.id.name + "/endpointslices",
		Selector: url.Values{"labelSelector": {serviceLabel}},
		Kind:     "EndpointSlice",
		Resource: "endpointslices.discovery.k8s.io in the namespace " + n.id.name,
		Log:      log.With("namespace", n.id.name),
		Outage:   outageMessage,
		Retry:    n.retry,
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.end = cancel
	n.running.Go(func() { kubeapi.Follow(ctx, watch, n) })
}

// release ends the watch if the caller was its last user, and waits for that.
func (n *namespace) release() {
	namespaces.Lock()
	n.users--
	isLast := n.users == 0
	if isLast {
		delete(namespaces.byID, n.id)
	}
	namespaces.Unlock()
	if isLast {
		n.end()
		n.running.Wait()
	}
}

// subscribe returns a channel that signals changes of what slicesOf returns for the Service.
func (n *namespace) subscribe(service string) chan struct{} {
	changed := make(chan struct{}, 1)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers[service] = append(n.subscribers[service], changed)
	if n.problem != nil { // A missing permission may have been granted for the new pool.
		signal(n.retry)
	}
	return changed
}

func (n *namespace) unsubscribe(service string, changed chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.subscribers[service] = slices.DeleteFunc(n.subscribers[service], func(c chan struct{}) bool { return c == changed })
	if len(n.subscribers[service]) == 0 {
		delete(n.subscribers, service)
	}
}

// slicesOf returns the slices of a Service by name, and why they may be outdated. isListed is false before the first list.
func (n *namespace) slicesOf(service string) (all map[string]endpointSlice, isListed bool, problem error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.byService[service]), n.byService != nil, n.problem
}

// Listed implements kubeapi.Handler.
func (n *namespace) Listed(all []endpointSlice, doubt error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.byService = map[string]map[string]endpointSlice{}
	n.serviceOf = map[string]string{}
	for _, slice := range all {
		n.addLocked(slice)
	}
	n.problem = doubt
	n.wakeAllLocked()
}

// Changed implements kubeapi.Handler.
func (n *namespace) Changed(slice endpointSlice, isDeleted bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	name := slice.Metadata.Name
	if previous, ok := n.serviceOf[name]; ok { // A new label moves the slice to another Service.
		delete(n.serviceOf, name)
		delete(n.byService[previous], name)
		if len(n.byService[previous]) == 0 {
			delete(n.byService, previous)
		}
		n.wakeLocked(previous)
	}
	if !isDeleted {
		n.addLocked(slice)
		n.wakeLocked(n.serviceOf[name])
	}
}

// Watching implements kubeapi.Handler.
func (n *namespace) Watching() { n.setProblem(nil) }

// Failed implements kubeapi.Handler.
func (n *namespace) Failed(err error) { n.setProblem(err) }

func (n *namespace) setProblem(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	isSame := err == n.problem || err != nil && n.problem != nil && err.Error() == n.problem.Error()
	n.problem = err
	if !isSame {
		n.wakeAllLocked()
	}
}

func (n *namespace) addLocked(slice endpointSlice) {
	service := slice.Metadata.Labels[serviceLabel]
	slice.Metadata.Labels = nil // The labels are no longer needed, so free their memory.
	if n.byService[service] == nil {
		n.byService[service] = map[string]endpointSlice{}
	}
	n.byService[service][slice.Metadata.Name] = slice
	n.serviceOf[slice.Metadata.Name] = service
}

func (n *namespace) wakeAllLocked() {
	for service := range n.subscribers {
		n.wakeLocked(service)
	}
}

func (n *namespace) wakeLocked(service string) {
	for _, changed := range n.subscribers[service] {
		signal(changed)
	}
}

// signal never blocks, because a signal that is pending covers this one too.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
