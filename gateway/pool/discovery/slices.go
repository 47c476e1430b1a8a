package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"weir/internal/remote/kubeapi"
)

// endpointSlice is what weir reads of a discovery.k8s.io/v1 EndpointSlice.
type endpointSlice struct {
	Metadata    kubeapi.Metadata
	AddressType string // IPv4, IPv6 or FQDN
	Ports       []slicePort
	Endpoints   []struct {
		Addresses  []string // only the first has a meaning
		Zone       string
		Conditions struct {
			Ready, Serving *bool // absent means true
			Terminating    bool
		}
	}
}

// Meta implements kubeapi.Object.
func (s endpointSlice) Meta() kubeapi.Metadata { return s.Metadata }

// slicePort has the name of a Service's port, and the number that the slice's pods listen on.
type slicePort struct {
	Name, Protocol string
	Port           uint16
}

// selection says which addresses and which port of a Service are wanted.
type selection struct {
	host   string // of the endpoints
	port   string // a name, a number, or "" for the only one
	family string // ipv4, ipv6 or auto
}

// endpoints returns the ready pods. If none is ready, it returns those that are terminating and still serve, as kube-proxy does.
func (s selection) endpoints(all map[string]endpointSlice) answer {
	if len(all) == 0 {
		return answer{whyEmpty: "no EndpointSlice found: check the Service's name and namespace"}
	}
	var ready, terminating []Endpoint
	whyEmpty := "no pods are ready"
	addressType := s.addressType(all)
	hasFamily := false
	for _, name := range slices.Sorted(maps.Keys(all)) {
		slice := all[name]
		if slice.AddressType != addressType {
			continue
		}
		hasFamily = true
		port, err := s.portIn(slice)
		if err != nil {
			if len(slice.Endpoints) > 0 { // a Service without pods has a slice without ports
				whyEmpty = err.Error()
			}
			continue
		}
		for _, pod := range slice.Endpoints {
			if len(pod.Addresses) == 0 {
				continue
			}
			address, err := netip.ParseAddr(pod.Addresses[0])
			if err != nil {
				continue
			}
			e := Endpoint{Address: netip.AddrPortFrom(address.Unmap(), port), Host: s.host, Zone: pod.Zone, Weight: 1}
			switch c := pod.Conditions; {
			case c.Terminating && unlessFalse(c.Serving):
				terminating = append(terminating, e)
			case !c.Terminating && unlessFalse(c.Ready):
				ready = append(ready, e)
			}
		}
	}
	if !hasFamily {
		whyEmpty = "the Service has no " + addressType + " addresses"
	}
	if len(ready) == 0 {
		return answer{endpoints: terminating, whyEmpty: whyEmpty}
	}
	return answer{endpoints: ready}
}

func unlessFalse(condition *bool) bool { return condition == nil || *condition }

// addressType chooses one family, because a dual-stack pod is in a slice of each.
func (s selection) addressType(all map[string]endpointSlice) string {
	has, hasPods := map[string]bool{}, map[string]bool{}
	for _, slice := range all {
		has[slice.AddressType] = true
		if len(slice.Endpoints) > 0 {
			hasPods[slice.AddressType] = true
		}
	}
	if hasPods["IPv4"] || hasPods["IPv6"] { // A Service may have an empty slice of the family that its pods lack.
		has = hasPods
	}
	prefersIPv6 := has["IPv6"] && (!has["IPv4"] || hasOnlyIPv6())
	if s.family == "ipv6" || s.family != "ipv4" && prefersIPv6 {
		return "IPv6"
	}
	return "IPv4"
}

// portIn returns the number of the wanted port. It may differ between slices, as when a rollout changes it.
func (s selection) portIn(slice endpointSlice) (uint16, error) {
	var offered []string
	var only uint16
	for _, p := range slice.Ports {
		if p.Port == 0 || cmp.Or(p.Protocol, "TCP") != "TCP" {
			continue
		}
		number := strconv.Itoa(int(p.Port))
		if s.port == p.Name || s.port == number { // Without a port setting, this finds the port without a name.
			return p.Port, nil
		}
		only = p.Port
		offered = append(offered, cmp.Or(p.Name, number))
	}
	number, err := strconv.ParseUint(s.port, 10, 16)
	switch {
	case len(offered) == 0 && err == nil: // a headless Service need not list its ports
		return uint16(number), nil
	case len(offered) == 0:
		return 0, errors.New("the Service has no TCP port: set `port` to the number that its pods listen on")
	case s.port == "" && len(offered) == 1:
		return only, nil
	case s.port == "":
		return 0, fmt.Errorf("the Service has several ports: set `port` to one of %s", strings.Join(offered, ", "))
	}
	return 0, fmt.Errorf("the pods have no port %s: set `port` to one of %s", s.port, strings.Join(offered, ", "))
}
