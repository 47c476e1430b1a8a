// Package translate is the controller's one pure function: objects in; configurations, workloads and statuses out.
//
// [Translate] takes these steps:
//
//  1. Read each Policy and each route into weir's terms. This part is the same for all Gateways.
//  2. Resolve each Gateway's parameters, listeners and certificates.
//  3. Attach routes to listeners.
//  4. Generate each Gateway's configuration and validate it with weir's own code. An error belongs to the object that caused
//     it. That object is taken out or answers 500, and the configuration is generated again.
//  5. Derive the workloads and the statuses.
//
// Teams don't trust each other, so nothing that a route, ListenerSet or Policy says may stop another team's change.
package translate

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"weir/controller/internal/workload"
	"weir/internal/config"
	"weir/internal/config/bundle"
)

// Input is all that a translation depends on.
type Input struct {
	workload.Installation
	Objects *Objects

	Reports  map[types.UID]bundle.Report // It holds what each pod has last reported.
	Failures map[Place]string            // It says why Kubernetes has refused the last write of some object.
	Now      time.Time                   // It becomes the time of conditions that change.

	// Check validates a configuration, as the function [Check] does. The caller may remember its results.
	Check func(text []byte) config.Faults
}

// Place is the objects that a Gateway has in one namespace.
type Place struct {
	Gateway   types.NamespacedName
	Namespace string
}

// Check validates a Gateway's configuration with weir's own code.
func Check(text []byte) config.Faults { return config.CheckText(text, workload.Variables) }

// Result is what the cluster should look like.
type Result struct {
	Fleets []Fleet
	// Frozen lists the Gateways whose objects must stay as they are, because their parameters or their class are broken.
	Frozen []types.NamespacedName
	// Statuses holds a copy of each object whose status differs from the right one, with the right status.
	Statuses []client.Object
}

// Fleet is what one Gateway needs.
type Fleet struct {
	Gateway  types.NamespacedName
	Keys     *corev1.Secret // See [workload.Fleet.Keys].
	Objects  []client.Object
	Revision string
	Pods     []*corev1.Pod // These pods serve, so they must report Revision.
}

// translation holds the state of one call of Translate.
type translation struct {
	Input
	index *index

	classes  map[string]*class
	gateways map[types.NamespacedName]*gateway
	sets     map[types.NamespacedName]*listenerSet
	policies *policies
	backends *backends
	result   Result
}

// Translate returns what the cluster should look like. It reads only its input, and changes none of the input's objects.
func Translate(in Input) *Result {
	t := &translation{
		Input:    in,
		index:    newIndex(in.Objects),
		gateways: map[types.NamespacedName]*gateway{},
		sets:     map[types.NamespacedName]*listenerSet{},
	}
	t.policies = readPolicies(in.Objects.Policies, in.Check)
	t.backends = newBackends(t.index, in.Objects.BackendTLSPolicies, t.policies)
	t.readClasses()
	gateways := t.readGateways()
	routes := t.attachRoutes()
	for _, g := range gateways {
		if g.refusal == nil {
			g.generate(in.Check)
		}
		t.deploy(g)
	}

	t.reportClasses()
	for _, g := range gateways {
		t.reportGateway(g)
	}
	t.reportListenerSets()
	t.reportRoutes(routes)
	t.reportPolicies(gateways)
	t.reportBackendTLS(gateways)
	return &t.result
}
