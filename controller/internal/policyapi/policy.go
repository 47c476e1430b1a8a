// Package policyapi defines weir's Policy resource, and generates its CustomResourceDefinition.
package policyapi

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"weir/controller/internal/names"
)

// GroupVersion is the API version of Policy. It is alpha, because the Gateway API's own rate limit policy is still a proposal.
var GroupVersion = schema.GroupVersion{Group: names.Group, Version: "v1alpha1"}

// Install adds Policy to a scheme.
func Install(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &Policy{}, &PolicyList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}

// Policy attaches weir's settings to Gateways, routes, rules and Services in its own namespace.
type Policy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   Spec                   `json:"spec"`
	Status gatewayv1.PolicyStatus `json:"status,omitzero"`
}

// Spec is what a Policy asks for. The keys of weir's configuration stay JSON, because weir's own code validates them.
type Spec struct {
	TargetRefs []gatewayv1.LocalPolicyTargetReferenceWithSectionName `json:"targetRefs,omitempty"`

	Limits   []json.RawMessage `json:"limits,omitempty"`
	Priority string            `json:"priority,omitempty"`
	Use      []string          `json:"use,omitempty"`
	Max      json.RawMessage   `json:"max,omitempty"`

	RouteKeys `json:",inline"`
	PoolKeys  `json:",inline"`
}

// RouteKeys are the keys of weir's routes that a Policy can set.
type RouteKeys struct {
	Body           json.RawMessage `json:"body,omitempty"`
	Timeout        json.RawMessage `json:"timeout,omitempty"`
	AttemptTimeout json.RawMessage `json:"attempt_timeout,omitempty"`
	Stream         json.RawMessage `json:"stream,omitempty"`
	BufferRequests json.RawMessage `json:"buffer_requests,omitempty"`
	Allow          json.RawMessage `json:"allow,omitempty"`
	Deny           json.RawMessage `json:"deny,omitempty"`
}

// PoolKeys are the keys of weir's pools that a Policy can set.
type PoolKeys struct {
	Connections    json.RawMessage `json:"connections,omitempty"`
	Balance        json.RawMessage `json:"balance,omitempty"`
	HashOn         json.RawMessage `json:"hash_on,omitempty"`
	AffinityCookie json.RawMessage `json:"affinity_cookie,omitempty"`
}

// PolicyList is a list of Policies.
type PolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`

	Items []Policy `json:"items"`
}

// DeepCopy returns a copy that shares no memory with p.
func (p *Policy) DeepCopy() *Policy {
	out := *p
	p.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	p.Status.DeepCopyInto(&out.Status)
	out.Spec.TargetRefs = slices.Clone(p.Spec.TargetRefs)
	for i := range p.Spec.TargetRefs {
		p.Spec.TargetRefs[i].DeepCopyInto(&out.Spec.TargetRefs[i])
	}
	out.Spec.Limits = slices.Clone(p.Spec.Limits)
	for i, limit := range p.Spec.Limits {
		out.Spec.Limits[i] = slices.Clone(limit)
	}
	out.Spec.Use = slices.Clone(p.Spec.Use)
	s := &out.Spec
	for _, text := range []*json.RawMessage{
		&s.Max, &s.Body, &s.Timeout, &s.AttemptTimeout, &s.Stream, &s.BufferRequests, &s.Allow, &s.Deny,
		&s.Connections, &s.Balance, &s.HashOn, &s.AffinityCookie,
	} {
		*text = slices.Clone(*text)
	}
	return &out
}

// DeepCopyObject implements [runtime.Object].
func (p *Policy) DeepCopyObject() runtime.Object { return p.DeepCopy() }

// DeepCopyObject implements [runtime.Object].
func (l *PolicyList) DeepCopyObject() runtime.Object {
	out := *l
	l.ListMeta.DeepCopyInto(&out.ListMeta)
	out.Items = make([]Policy, len(l.Items))
	for i := range l.Items {
		out.Items[i] = *l.Items[i].DeepCopy()
	}
	return &out
}
