package config

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"weir/internal/base/printable"
	"weir/internal/config/yamltree"
)

// maxExtra bounds a text that comes by the API.
const maxExtra = 64 << 10

var policyBody = &body{"policy", `use a value such as {"name": "per-client", "dimensions": ["ip"], "limit": 1000, "window": "1m"}`}

// Extra is a policy created through the API.
type Extra struct {
	Name string // for messages, and the policy's if the text gives none; empty before it is known
	Text []byte // one policy, as JSON or YAML
}

// ExtraName returns the unvalidated name in a policy's text, or "" if it has none.
func ExtraName(text []byte) string {
	root := readExtra(text, &faultList{body: policyBody})
	if root == nil {
		return ""
	}
	if n := yamltree.Lookup(root, "name"); n != nil && n.Kind == yaml.ScalarNode && !yamltree.IsNull(n) {
		return n.Value
	}
	return ""
}

// file is what stands for a file's name in messages.
func (x *Extra) file() string {
	if x.Name == "" {
		return "body"
	}
	return "policy " + x.Name
}

// With returns a copy of c with extras appended, checked as if they were in the file. The error is [Faults], whose File is "body" or
// "policy NAME". It expands no variables and reads only time zone files. An extra costs about 0.1 ms.
// It first removes the API policies named in without, which must include their descendants.
func (c *Config) With(extras []Extra, without ...string) (*Config, error) {
	out, removed := *c, namesOf(without, func(name *string) string { return *name })
	out.Policies = make([]Policy, 0, len(c.Policies)+len(extras))
	for i := range c.Policies {
		if p := &c.Policies[i]; !p.api || !removed.has(p.Name) {
			out.Policies = append(out.Policies, *p)
		}
	}
	first := len(out.Policies)
	texts := make([]policyText, len(extras))
	for i := range extras {
		var p Policy
		p, texts[i] = decodeExtra(&extras[i])
		out.Policies = append(out.Policies, p)
	}
	b := newPolicySet(out.Policies, first, texts, c.known)
	b.inherit()
	b.check()
	var all Faults
	for i := range texts {
		if faults, ok := errors.AsType[Faults](texts[i].faults.err()); ok && len(all) < MaxFaults {
			texts[i].faults.hideSecrets(c.Secrets().Hider(&out.Policies[first+i]))
			all = append(all, faults...)
		}
	}
	if len(all) > 0 {
		return nil, all
	}
	for i := first; i < len(out.Policies); i++ {
		out.Policies[i].warnings = &WarningCache{}
	}
	return &out, nil
}

// decodeExtra reads a text. A policy that cannot be read at all has no more than its name, and broken set.
func decodeExtra(x *Extra) (Policy, policyText) {
	p := policyDefaults()
	p.Name, p.api = x.Name, true
	t := policyText{faults: &faultList{file: x.file(), body: policyBody}, node: &yaml.Node{Kind: yaml.MappingNode}}
	root := readExtra(x.Text, t.faults)
	if root == nil {
		t.broken = true
		return p, t
	}
	t.node = root
	d := &decoder{faults: t.faults, verbatim: true}
	d.value(root, reflect.ValueOf(&p).Elem(), nil)
	return p, t
}

// readExtra returns the keys of a text, or nil with the reason recorded.
func readExtra(text []byte, faults *faultList) *yaml.Node {
	if len(text) > maxExtra {
		faults.add(yamltree.Start, "", "the input is %d bytes, but a %s can be at most %v", len(text), faults.body.one, Size(maxExtra))
		return nil
	}
	if len(bytes.TrimSpace(text)) == 0 {
		faults.add(yamltree.Start, "", "%s", faults.empty())
		return nil
	}
	root := readTree(text, faults)
	if root == nil {
		return nil
	}
	if root.Kind != yaml.MappingNode {
		faults.add(yamltree.PlaceOf(root), "", "found %s instead of a %s object: %s", describe(root), faults.body.one, faults.body.example)
		return nil
	}
	if alias := firstAlias(root); alias != nil {
		faults.add(yamltree.PlaceOf(alias), "", "the alias *%s is not supported here: replace it with its value", alias.Value)
		return nil
	}
	return root
}

// firstAlias returns an alias at or below n, or nil.
func firstAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n
	}
	for _, child := range n.Content {
		if alias := firstAlias(child); alias != nil {
			return alias
		}
	}
	return nil
}

var pressureBody = &body{"backpressure section", `use a value such as {"load_threshold": 0.8, "load_shedding": {"shedding_rate": 0.1}}`}

// ParseBackpressure checks a backpressure section on its own; [Config.WithBackpressure] also checks it against dimensions and pools. The
// error is [Faults], whose File is "body".
func ParseBackpressure(text []byte) (*Backpressure, error) {
	k := pressureChecker(text)
	b := k.readPressure(nil)
	if err := k.faults.err(); err != nil {
		return nil, err
	}
	return b, nil
}

// WithBackpressure returns a copy of c with the backpressure keys in text. Each key is replaced whole, and null restores its default.
// Only concurrency.scope, queue.share, signals.endpoints and circuit_breaker.statuses stay unless text gives them. A value counts
// as written even if it equals the default. The error is [Faults], whose File is "body". Variables are not expanded.
func (c *Config) WithBackpressure(text []byte) (*Config, error) {
	out, k := *c, pressureChecker(text)
	k.c, k.known = &out, c.known
	out.Backpressure = k.readPressure(c.Backpressure)
	if len(k.faults.list) == 0 {
		out.Backpressure.given = k.givenOver(c.givenKeys())
		k.fitPools()
	}
	if err := k.faults.err(); err != nil {
		return nil, err
	}
	return &out, nil
}

// pressureChecker returns a checker of a text of the API. Its root is nil, and the reason recorded, if there is nothing to check.
func pressureChecker(text []byte) *checker {
	faults := &faultList{file: "body", body: pressureBody}
	return &checker{root: readExtra(text, faults), faults: faults, over: true}
}

// readPressure returns was, or the defaults, with what the text gives.
func (k *checker) readPressure(was *Backpressure) *Backpressure {
	if k.root == nil {
		return nil
	}
	b := pressureDefaults()
	if was != nil {
		b = *was
	}
	v, l := reflect.ValueOf(&b).Elem(), layoutOf(reflect.TypeFor[Backpressure]())
	for i := range l.fields {
		if f := &l.fields[i]; yamltree.Lookup(k.root, f.key) != nil {
			v.Field(f.index).Set(l.defaults.Field(f.index))
		}
	}
	if was != nil {
		k.keepSharing(&b, was)
	}
	d := &decoder{faults: k.faults, verbatim: true}
	d.value(k.root, v, nil)
	k.auto = d.auto
	if was != nil && was.CircuitBreaker != nil && b.CircuitBreaker != nil && k.gives("circuit_breaker") && k.omitsStatuses() {
		b.CircuitBreaker.Statuses = was.CircuitBreaker.Statuses
	}
	k.checkPressure(&b, "")
	return &b
}

// keepSharing keeps the keys of a replaced mapping that older programs don't know. Otherwise a script that tunes the algorithm
// would end the sharing of permits.
func (k *checker) keepSharing(b, was *Backpressure) {
	replaced := func(key string) bool {
		n := yamltree.Follow(yamltree.Lookup(k.root, key))
		return n != nil && !yamltree.IsNull(n)
	}
	if replaced("concurrency") {
		b.Concurrency.Scope = was.Concurrency.Scope
	}
	if replaced("queue") {
		b.Queue.Share = was.Queue.Share
	}
	if replaced("signals") {
		b.Signals.Endpoints = was.Signals.Endpoints
		b.Signals.HostCPU = was.Signals.HostCPU
		b.Signals.HostMemory = was.Signals.HostMemory
	}
}

func (k *checker) omitsStatuses() bool {
	return yamltree.Lookup(yamltree.Lookup(k.root, "circuit_breaker"), "statuses") == nil
}

// fitPools gives pools of their own to the checker's Config, with what they take from its backpressure.
func (k *checker) fitPools() {
	k.c.Pools = slices.Clone(k.c.Pools)
	takeBreaker(k.c.Pools, k.c.Backpressure.CircuitBreaker)
	for i := range k.c.Pools {
		p := &k.c.Pools[i]
		if k.c.poolNeverAges(p) {
			k.fault("queue.aging", "%s must be shorter than the queue_timeout of the pool %s (%s), or aging never takes effect: %s",
				printable.ExactDuration(k.c.Aging(p)), quote(p.Name),
				printable.ExactDuration(*p.Connections.QueueTimeout), agingAdvice)
		}
		if problem := p.Breaker.problem(); problem != "" {
			k.fault("circuit_breaker", "%s", fmt.Sprintf("conflicts with the breaker settings of the pool %s, where breaker.max_timeout %s", quote(p.Name), problem))
		}
	}
}
