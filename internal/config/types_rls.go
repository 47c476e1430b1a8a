package config

import (
	"slices"
	"strings"
)

// What a listener can decide. The other values of [Listener.Decide] name a proxy that uses forward auth.
const (
	DecideRLS   = "rls"
	DecideCheck = "check"
	DecideNginx = "nginx"
)

// ForwardAuth reports whether the listener answers the forward-auth calls of another proxy.
func (l *Listener) ForwardAuth() bool {
	return l.Decide != "" && l.Decide != DecideRLS && l.Decide != DecideCheck
}

// RLSDomain holds the rules for one domain of Envoy's rate limit service.
type RLSDomain struct {
	Domain        string    `yaml:"domain" required:"true" doc:"unique domain name, as configured in Envoy's rate limit filter"`
	Rules         []RLSRule `yaml:"rules" doc:"rules that map descriptors to policies; a descriptor that matches no rule is not limited"`
	Headers       bool      `yaml:"headers" default:"true" doc:"if true, Envoy adds the RateLimit and Retry-After headers to its response"`
	RequestLimits bool      `yaml:"request_limits" default:"true" doc:"if true, a limit sent in a descriptor overrides the rule's limit and applies even without a rule. This adds the policies rls.1s to rls.8760h. If false, such limits are ignored"`

	UnitMultiplier bool `yaml:"unit_multiplier" sparse:"view" doc:"if true, windows such as 10s are reported to Envoy. Requires Envoy 1.40 or later everywhere; older versions would report 100 per 10s as 100 per second"`
}

// RLSRule says how the descriptors with certain entries are counted.
type RLSRule struct {
	Match     []RLSEntry `yaml:"match" required:"true" doc:"all entries of the descriptor to match, in order. An exact value takes precedence over a wildcard, and a wildcard over a bare key"`
	Policy    string     `yaml:"policy" doc:"policy from the configuration file to charge, along with its ancestors; if omitted, the descriptor is not limited"`
	Unlimited bool       `yaml:"unlimited" doc:"if true, weir reports the descriptor to Envoy as unlimited (the largest possible remaining value); use instead of 'policy'"`
	Overdraw  bool       `yaml:"overdraw" doc:"if true, hits are charged even when the call is rejected, as in envoyproxy/ratelimit. Only allowed calls are billed"`
	Name      string     `yaml:"name" doc:"limit name reported to Envoy; other rules can reference it in their 'replaces' list"`
	Replaces  []string   `yaml:"replaces" doc:"names of rules to skip when a call matches this rule"`

	AfterResponse bool `yaml:"after_response" sparse:"view" doc:"if true, a hits_addend is a cost that Envoy reports after the response. It is charged and billed even beyond the limit"`
}

// RLSEntry matches one entry of a descriptor.
type RLSEntry struct {
	Key    string `yaml:"key" alone:"true" required:"true" doc:"descriptor entry key; can be used without a value"`
	Value  string `yaml:"value" doc:"descriptor entry value, where * matches any text; default: any value"`
	Shared bool   `yaml:"shared" doc:"if true, all values that match the wildcard share one counter"`
}

// DescriptorDimension holds a descriptor's domain and entries. It is built in if there are rls rules.
const DescriptorDimension = "descriptor"

// RequestLimitPrefix begins the names of the policies that count limits in a descriptor if no rule's policy has their window.
const RequestLimitPrefix = "rls."

// RLSDimension returns the name of the dimension that an entry's key gives a value to, if there is one of that name.
func RLSDimension(key string) string {
	if key == "remote_address" { // Envoy's own name for the client's address
		return "ip"
	}
	return key
}

// ByDescriptor reports whether the policy counts by descriptor, so that it applies only through rls rules.
func (p *Policy) ByDescriptor() bool { return p.byDescriptor }

// CountsRequestLimits reports whether the policy counts the limits that descriptors bring along for its window.
func (p *Policy) CountsRequestLimits() bool {
	return p.byDescriptor && p.Mode != "off" && strings.HasPrefix(p.Name, RequestLimitPrefix)
}

// Decides reports whether some listener has that value of decide.
func (c *Config) Decides(what string) bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Decide == what })
}

// HasForwardAuth reports whether some listener answers forward-auth calls.
func (c *Config) HasForwardAuth() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.ForwardAuth() })
}

// OnlyDecides reports whether the route has no target, so that only deciding listeners can use it.
func (r *Route) OnlyDecides() bool {
	return r.Pool == "" && len(r.Split) == 0 && r.Respond == nil && r.Redirect == nil && !r.Usage
}
