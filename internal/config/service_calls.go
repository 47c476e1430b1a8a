package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/yamltree"
)

// ServiceCalls makes backpressure hold for the calls that services make to each other through the gateway.
type ServiceCalls struct {
	Listeners []string `yaml:"listeners" doc:"listeners that only your services and outer gateways can reach. Their requests inherit from the weir member of the baggage header; on all other listeners, weir replaces that member"`
}

// inheritedPriority is the priority of a route that takes it from the request that a call is made for.
const inheritedPriority = "inherit"

// checkServiceCalls checks the listeners, and lets each route without a written priority inherit one.
func (k *checker) checkServiceCalls() {
	c := k.c
	if c.ServiceCalls == nil {
		return
	}
	known := namesOf(c.Listeners, func(l *Listener) string { return l.Name })
	for i, name := range c.ServiceCalls.Listeners {
		at := fmt.Sprintf("service_calls.listeners[%d]", i)
		k.checkReference(at, "listener", name, &known)
		if slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Name == name && l.Decide != "" }) {
			k.fault(at, "the listener %s only decides about requests, and sends none to a pool: list one without `decide`", name)
		}
	}
	for i := range c.Routes {
		if !k.writesPriority(fmt.Sprintf("routes[%d].priority", i)) {
			c.Routes[i].Priority.Default = inheritedPriority
		}
	}
}

// writesPriority reports whether the file has a fixed priority at path, or a default for one that comes from the request.
func (k *checker) writesPriority(path string) bool {
	for _, key := range []string{path, path + ".default"} {
		if n, given := yamltree.Locate(k.root, key); given && yamltree.Follow(n).Kind == yaml.ScalarNode && !yamltree.IsNull(n) {
			return true
		}
	}
	return false
}
