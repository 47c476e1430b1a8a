package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/config/faulttext"
)

// This file checks listeners that decide for other proxies, and the rules of Envoy's rate limit service.

// maxEntries is how many entries a rule may match.
const maxEntries = 32

// requestLimitWindows are the units that a descriptor's limit can have, from second to year.
var requestLimitWindows = []string{"1s", "1m", "1h", "24h", "720h", "8760h"}

// DecideIngressNginx is the value of [Listener.Decide] for Kubernetes's ingress-nginx.
const DecideIngressNginx = "ingress-nginx"

// checkDecide checks what a deciding listener needs.
func (k *checker) checkDecide(l *Listener, path string) {
	if l.Decide == "" {
		return
	}
	if l.RedirectHTTPS {
		k.fault(path+".redirect_https", "a listener that has `decide` set does not serve clients directly: remove redirect_https")
	}
	addr, _ := parseAddress(l.Address, false)
	remoteCheck := l.Decide == DecideCheck && !addr.isLoopback()
	switch {
	case l.ForwardAuth() && len(k.c.TrustedProxies) == 0 && !k.faults.paths["trusted_proxies"]:
		k.fault(path+".decide", "only trusted proxies can call this listener; add `trusted_proxies: [the CIDR of %s]`", l.Decide)
	case l.Decide == DecideRLS && !l.HTTP2:
		k.fault(path+".http2", "Envoy uses gRPC, which requires HTTP/2: remove `http2`")
	case l.Decide == DecideRLS && len(k.c.RLS) == 0 && !k.faults.paths["rls"]:
		k.fault(path+".decide", "no `rls` rules are defined, so nothing would be limited; add `rls: [{domain: …, rules: […]}]`")
	case remoteCheck && len(k.c.Admin.Tokens) == 0:
		k.fault(path+".decide", "%s is reachable from other machines; add `admin: {tokens: [{name: …, token: …, role: checker}]}`, or listen on 127.0.0.1", l.Address)
	case remoteCheck && !l.TLS && !k.c.Admin.Insecure:
		k.fault(path+".tls", "admin tokens would cross the network to %s in plaintext; set `tls: true`, or `admin: {insecure: true}`", l.Address)
	}
}

// implyDescriptor defines the dimension descriptor for a file with rls rules, unless the file does.
func (k *checker) implyDescriptor() {
	c := k.c
	i := slices.IndexFunc(c.Dimensions, func(d Dimension) bool { return d.Name == DescriptorDimension })
	switch {
	case i >= 0 && c.Dimensions[i].From == DescriptorDimension:
		k.known.descriptor = true
	case len(c.RLS) == 0:
	case i >= 0:
		k.fault(fmt.Sprintf("dimensions[%d].name", i), "the name `descriptor` is reserved for Envoy's rate limit service: choose another name")
	default:
		c.Dimensions = append(c.Dimensions, Dimension{Name: DescriptorDimension, From: DescriptorDimension})
		k.known.descriptor = true
	}
}

// checkRLS checks the rules. It follows checkPolicies.
func (k *checker) checkRLS() {
	policies := map[string]*Policy{}
	for i := range k.c.Policies {
		policies[k.c.Policies[i].Name] = &k.c.Policies[i]
	}
	policyNames := namesOf(k.c.Policies, func(p *Policy) string { return p.Name })
	domains := map[string]int{}
	for i := range k.c.RLS {
		d, path := &k.c.RLS[i], fmt.Sprintf("rls[%d]", i)
		if first, twice := domains[d.Domain]; twice && d.Domain != "" {
			k.fault(path+".domain", "rls[%d] already defines the domain %s: merge the rules into one entry", first, quote(d.Domain))
		}
		domains[d.Domain] = i
		k.checkText(path+".domain", d.Domain)

		ruleNames := namesOf(d.Rules, func(r *RLSRule) string { return r.Name })
		matches := map[string]int{}
		for j := range d.Rules {
			r, at := &d.Rules[j], fmt.Sprintf("%s.rules[%d]", path, j)
			match := MatchText(r.Match)
			if first, twice := matches[match]; twice && len(r.Match) > 0 {
				k.fault(at+".match", "this rule matches the same descriptor entries as rules[%d]: remove one", first)
			}
			matches[match] = j
			k.checkRule(r, at, &ruleNames)
			if r.Policy != "" {
				k.checkReference(at+".policy", "policy", r.Policy, &policyNames)
			}
			if p := policies[r.Policy]; p != nil && r.Policy != "" {
				k.checkRulePolicy(r, p, at+".policy")
			}
		}
	}
}

// MatchText is equal for entries that match the same descriptors.
func MatchText(entries []RLSEntry) string {
	var b strings.Builder
	for _, e := range entries {
		fmt.Fprintf(&b, "%q=%q,", e.Key, e.Value)
	}
	return b.String()
}

func (k *checker) checkRule(r *RLSRule, path string, ruleNames *nameSet) {
	if k.given(path+".match") && (len(r.Match) == 0 || len(r.Match) > maxEntries) {
		k.fault(path+".match", "has %d entries: use 1 to %d, such as [user]", len(r.Match), maxEntries)
	}
	for i, e := range r.Match {
		if e.Key == "" {
			k.fault(fmt.Sprintf("%s.match[%d]", path, i), "is empty: specify the descriptor entry's key")
		}
	}
	if r.Unlimited && r.Policy != "" {
		k.fault(path+".unlimited", "a rule can have `policy` or `unlimited`, but not both: remove one")
	}
	if r.AfterResponse && r.Policy == "" {
		k.fault(path+".after_response", "`after_response` requires a policy to charge: set `policy`")
	}
	for i, name := range r.Replaces {
		at := fmt.Sprintf("%s.replaces[%d]", path, i)
		if name == r.Name {
			k.fault(at, "a rule can't replace itself: specify another rule")
		} else if !ruleNames.has(name) {
			k.fault(at, "no rule in this domain is named %s; set `name: %s` on the rule you want to replace", quote(name), faulttext.Pastable(name))
		}
	}
}

// checkRulePolicy checks that the descriptors of a rule have all that its policy counts by.
func (k *checker) checkRulePolicy(r *RLSRule, p *Policy, path string) {
	if withoutDimensions := (bodyUse{c: k.c}); withoutDimensions.inPolicy(p) {
		k.fault(path, "the policy %s reads request.json, but Envoy does not send the body: use a dimension from the descriptor", p.Name)
	}
	for _, name := range p.Needs() {
		isEntry := slices.ContainsFunc(r.Match, func(e RLSEntry) bool { return RLSDimension(e.Key) == name })
		isDerived := slices.ContainsFunc(k.c.Dimensions, func(d Dimension) bool {
			return d.Name == name && (d.Default != "" || strings.HasPrefix(d.From, "expr:") || strings.HasPrefix(d.From, "client_ip"))
		})
		if !isEntry && !isDerived && name != DescriptorDimension && name != "plan" {
			k.fault(path, "the policy %s is keyed by %s, which is not a key in this rule's `match` list, so the policy would never apply; set `dimensions: [descriptor]` on the policy", p.Name, name)
		}
	}
}

// implyRequestLimits adds a policy for each unit that a descriptor's limit can have, unless the file has one of that name.
func (k *checker) implyRequestLimits() {
	c := k.c
	if len(k.faults.list) > 0 || !slices.ContainsFunc(c.RLS, func(d RLSDomain) bool { return d.RequestLimits }) {
		return
	}
	names := namesOf(c.Policies, func(p *Policy) string { return p.Name })
	var extras []Extra
	for _, window := range requestLimitWindows {
		// Each call brings the limit. This one only sizes the part that a fleet sets aside for each gateway.
		const text = "{dimensions: [descriptor], algorithm: fixed_window, scope: cluster, limit: 1, window: %s}"
		if name := RequestLimitPrefix + window; !names.has(name) {
			extras = append(extras, Extra{Name: name, Text: fmt.Appendf(nil, text, window)})
		}
	}
	with, err := c.With(extras)
	if err != nil {
		panic("BUG: config: the policies for limits in descriptors: " + err.Error())
	}
	for i := len(c.Policies); i < len(with.Policies); i++ {
		with.Policies[i].api = false
		with.Policies[i].warning = ""
	}
	c.Policies = with.Policies
}
