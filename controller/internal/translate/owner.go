package translate

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
	"weir/controller/internal/parameters"
	"weir/controller/internal/weirconf"
	"weir/controller/internal/workload"
	"weir/internal/config"
	"weir/internal/config/bundle"
	"weir/internal/config/faultkind"
)

// In weir, some settings are valid only beside certain routes or listeners. The dimension customer, for example, exists only
// while a route has auth. No team may decide whether the owner's settings are valid, so each entry of route_settings gets a
// sample route that no client can reach.

// spare names the listener and the pool of the routes that no client can reach.
const spare = "Spare"

var spareListener = weirconf.Listener{Name: spare, Address: fmt.Sprint("127.0.0.1:", workload.SparePort)}

func demoPool(name string) weirconf.Pool {
	return weirconf.Pool{Name: name, Demo: &weirconf.Respond{Status: http.StatusNotFound}}
}

func spareRoute(name string, use ...string) weirconf.Route {
	return weirconf.Route{Name: name, Match: weirconf.Match{Listeners: []string{spare}, ExactSpelling: true}, Pool: spare, Use: use}
}

func (g *gateway) routeSettings() map[string]any {
	settings, _ := g.fleet.Parameters.Config["route_settings"].(map[string]any)
	return settings
}

// addOwnerSettings completes a draft with the Gateway's parameters.
func (d *draft) addOwnerSettings() {
	g := d.gateway
	d.Base = g.fleet.Config()
	d.ListenerExtra = g.fleet.Parameters.Listener
	d.moveOwnerPolicies()
	// This makes the dimension source cert:cn valid, also while no HTTPS listener is usable.
	if g.clientRoots != nil {
		clientAuth := map[string]any{"mode": "request", "ca": d.addFile(*g.clientRoots)}
		parameters.Merge(d.Base, map[string]any{"tls": map[string]any{"client_auth": clientAuth}})
	}
	if len(d.settings) > 0 {
		parameters.Merge(d.Base, map[string]any{"route_settings": d.settings})
	}
	hasSpareRoutes := len(g.samples) > 0 || len(d.guards) > 0
	if len(d.Listeners) == 0 || hasSpareRoutes {
		d.Listeners = append(d.Listeners, spareListener)
	}
	if hasSpareRoutes {
		d.Pools = append(d.Pools, demoPool(spare))
	}
	for _, name := range g.samples {
		d.Routes = append(d.Routes, spareRoute(names.InWeir("Sample", name), name))
	}
}

// moveOwnerPolicies takes the owner's policies out of Base. As in a Policy, a limit is shared unless it says otherwise.
func (d *draft) moveOwnerPolicies() {
	policies, isList := d.Base["policies"].([]any)
	if !isList && d.Base["policies"] != nil {
		return // weir reports that.
	}
	delete(d.Base, "policies")
	for _, p := range policies {
		if keys, ok := p.(map[string]any); ok && keys["scope"] == nil && keys["parent"] == nil {
			keys = maps.Clone(keys)
			keys["scope"] = "cluster"
			p = keys
		}
		d.BasePolicies = append(d.BasePolicies, p)
	}
}

// checkParameters validates the owner's configuration without any team's objects, and chooses the samples.
func (g *gateway) checkParameters(check func([]byte) config.Faults) *problem {
	g.samples = slices.Sorted(maps.Keys(g.routeSettings()))
	for {
		d := &draft{gateway: g, files: bundle.Files{}}
		d.addOwnerSettings()
		var messages []string
		isPartial := map[string]bool{}
		for _, fault := range check(d.Text()) {
			message := strings.Replace(fault.Message, "listeners[0]", "listener", 1)
			if fault.Kind == faultkind.UnknownRoute {
				message = fault.Path + ": the parameters cannot name routes, because a team could delete them: use a Policy"
			}
			messages = append(messages, message)
			if list, index := itemOf(fault); list == "routes" {
				isPartial[g.samples[index]] = true
			}
		}
		switch {
		case messages == nil:
			return nil
		case len(isPartial) == 0:
			return problemf(gatewayv1.GatewayReasonInvalidParameters, "%s", strings.Join(messages, "; "))
		}
		// An entry may be valid only together with another one. If it is wrong, the Policies that use it report that.
		g.samples = slices.DeleteFunc(g.samples, func(name string) bool { return isPartial[name] })
	}
}

var mountedFile = regexp.MustCompile(regexp.QuoteMeta(workload.SecretsDir) + `/([^/"]+)/([^"]+)`)

// checkMounts checks that the pods will find the Secrets and the files that the parameters name. Validation can't see them, and
// a pod would not start without them.
func (x *index) checkMounts(g *gateway) error {
	p := g.fleet.Parameters
	secretOf := func(name string) *corev1.Secret {
		return x.secrets[types.NamespacedName{Namespace: g.Namespace, Name: name}]
	}
	for _, name := range p.Workload.Secrets {
		if secretOf(name) == nil {
			return fmt.Errorf("workload.yaml: the Secret %s/%s does not exist", g.Namespace, name)
		}
	}
	for _, found := range mountedFile.FindAllStringSubmatch(string(weirconf.Literal([]any{p.Config, p.Listener})), -1) {
		path := found[0]
		name, key := found[1], found[2]
		if !slices.Contains(p.Workload.Secrets, name) {
			return fmt.Errorf("the file %s is not mounted: add %s to secrets in workload.yaml", path, name)
		}
		if _, exists := secretOf(name).Data[key]; !exists {
			return fmt.Errorf("the file %s does not exist: the Secret %s has the keys %v", path, name, slices.Sorted(maps.Keys(secretOf(name).Data)))
		}
	}
	return nil
}
