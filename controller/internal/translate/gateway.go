package translate

import (
	"errors"
	"maps"
	"slices"

	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/parameters"
	"weir/controller/internal/workload"
)

// gateway is a Gateway of one of this controller's classes.
type gateway struct {
	*gatewayv1.Gateway
	fleet workload.Fleet

	// refusal says why no configuration can be generated. The pods then keep the one that they have.
	refusal *problem

	listeners []*listener // Its own come first, and then those of its ListenerSets in order of precedence.
	sets      []*listenerSet
	bindings  []*binding // The oldest route comes first.
	policies  []*policy  // These target the whole Gateway.

	clientRoots *file // These are the first usable CAs for client certificates, on any port.

	clientCertificate *keyPair // The pods present it to backends.
	unresolved        *problem // It says why the client certificate is unusable.

	// Validation fills these.
	samples        []string // These entries of route_settings are valid on their own.
	brokenPolicies map[*policy]*problem
	brokenPools    map[*pool]*problem
	warnings       warnings // those of the accepted configuration

	pending     *problem // It says why the pods don't run the configuration.
	cannotStart *problem // reason why a pod is missing, also while others serve
}

// readGateways returns this controller's Gateways with their listeners, oldest first.
func (t *translation) readGateways() []*gateway {
	var gateways []*gateway
	for _, object := range oldestFirst(t.Objects.Gateways) {
		switch c := t.classes[string(object.Spec.GatewayClassName)]; {
		case c == nil:
			// Removing a class, as helm uninstall does, must not take its Gateways' pods down.
			t.result.Frozen = append(t.result.Frozen, keyOf(object))
		case c.isOurs && object.DeletionTimestamp != nil:
			// The garbage collector may be deleting its objects, and must not get new ones.
			t.result.Frozen = append(t.result.Frozen, keyOf(object))
		case c.isOurs:
			g := t.readGateway(object, c)
			t.gateways[keyOf(object)] = g
			gateways = append(gateways, g)
		}
	}
	t.readListenerSets()
	for _, g := range gateways {
		t.index.resolveListeners(g)
	}
	return gateways
}

func (t *translation) readGateway(object *gatewayv1.Gateway, c *class) *gateway {
	g := &gateway{
		Gateway:        object,
		fleet:          workload.Fleet{Installation: t.Installation, Gateway: object},
		policies:       t.policies.on(target{kind: kindGateway, key: keyOf(object)}),
		brokenPolicies: map[*policy]*problem{},
		brokenPools:    map[*pool]*problem{},
	}
	for _, spec := range object.Spec.Listeners {
		policies := t.policies.on(target{kind: kindGateway, key: keyOf(object), section: string(spec.Name)})
		g.listeners = append(g.listeners, &listener{Listener: spec, owner: object, ownerKind: kindGateway, policies: policies})
	}
	if tls := object.Spec.TLS; tls != nil && tls.Backend != nil && tls.Backend.ClientCertificateRef != nil {
		from := referrer{kindGateway, object.Namespace}
		g.clientCertificate, g.unresolved = t.index.keyPair(from, *tls.Backend.ClientCertificateRef,
			string(gatewayv1.GatewayReasonInvalidClientCertificateRef))
	}

	g.clientRoots = t.index.firstClientRoots(g)

	var err error
	if g.fleet.Parameters, err = t.index.parametersOf(object, c); err == nil {
		err = t.index.checkMounts(g)
	}
	if err != nil {
		g.refusal = problemf(gatewayv1.GatewayReasonInvalidParameters, "%v", err)
		return g
	}
	g.refusal = g.readAddresses()
	return g
}

func (x *index) parametersOf(g *gatewayv1.Gateway, c *class) (*parameters.Parameters, error) {
	if c.refusal != nil {
		return nil, errors.New("the GatewayClass has invalid parameters: " + c.refusal.message)
	}
	if g.Spec.Infrastructure == nil || g.Spec.Infrastructure.ParametersRef == nil {
		return parameters.Read(c.defaults...)
	}
	ref := g.Spec.Infrastructure.ParametersRef
	own, err := x.parametersAt(ref.Group, ref.Kind, referenced(g.Namespace, nil, gatewayv1.ObjectName(ref.Name)))
	if err != nil {
		return nil, err
	}
	return parameters.Read(append(slices.Clip(c.defaults), own)...)
}

// readAddresses asks the load balancer for the first address that the Gateway names.
func (g *gateway) readAddresses() *problem {
	for _, address := range g.Spec.Addresses {
		if kind := ptr.Deref(address.Type, gatewayv1.IPAddressType); kind != gatewayv1.IPAddressType {
			return problemf(gatewayv1.GatewayReasonUnsupportedAddress, "addresses of the type %s are not supported: use IPAddress", kind)
		}
		// Ignoring it could give a public address to a Gateway that asks for a private one.
		if address.Routability != gatewayv1.GatewayAddressRoutabilityDefault {
			return problemf(gatewayv1.GatewayReasonUnsupportedAddress,
				"routability is not supported: remove it, and set service.type in the Gateway's parameters")
		}
		if g.fleet.Address == "" {
			g.fleet.Address = address.Value
		}
	}
	return nil
}

// deploy adds a Gateway's objects to the result, and compares its pods with them.
func (t *translation) deploy(g *gateway) {
	if g.refusal != nil {
		t.result.Frozen = append(t.result.Frozen, keyOf(g))
		g.pending = problemf(gatewayv1.GatewayReasonInvalid, "the Gateway is not accepted, so its pods keep their last configuration")
		return
	}
	// A port stays open while its certificate is missing, because changing a load balancer's ports is slow.
	ports := map[int32]bool{}
	for _, l := range g.listeners {
		if l.ownsHost {
			ports[l.Port] = true
		}
	}
	g.fleet.Ports = slices.Sorted(maps.Keys(ports))

	fleet := Fleet{Gateway: keyOf(g), Keys: g.fleet.Keys(), Objects: g.fleet.Objects(), Revision: g.fleet.Files.Revision()}
	for _, pod := range t.Objects.Pods {
		if g.fleet.Has(pod) && isServing(pod) {
			fleet.Pods = append(fleet.Pods, pod)
		}
	}
	t.result.Fleets = append(t.result.Fleets, fleet)
	g.cannotStart = t.checkStart(&g.fleet)
	g.pending = t.checkPods(fleet, g.cannotStart)
}

// isStuck reports whether the pods won't get the newest configuration until someone acts.
func (g *gateway) isStuck() bool {
	return g.pending != nil && g.pending.reason != string(gatewayv1.GatewayReasonPending)
}
