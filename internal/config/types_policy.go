package config

import (
	"fmt"
	"iter"
	"math"
	"math/bits"
	"slices"
	"time"

	"weir/limiter"
)

// Policy is a named limit, with inherited values and defaults filled in.
type Policy struct {
	Name        string     `yaml:"name" required:"true" doc:"unique name; may contain letters, digits, underscores, dots and hyphens"`
	Dimensions  []string   `yaml:"dimensions" doc:"dimensions that make up the rate limit key. Each distinct combination of values gets its own bucket; if empty, all requests share one bucket"`
	Algorithm   string     `yaml:"algorithm" default:"token_bucket" enum:"token_bucket,sliding_window,leaky_bucket,fixed_window,concurrency,adaptive,quota" doc:"limiting algorithm. token_bucket allows a burst, then a steady rate. leaky_bucket smooths traffic only with 'action: queue', which spaces requests evenly; otherwise it acts like token_bucket. sliding_window prevents bursts at window boundaries, and supports limits up to 1000000000. fixed_window is the cheapest, but can allow twice the limit around a window boundary. 'concurrency' limits requests in flight. 'adaptive' is a token bucket whose rate adjusts to pool load. 'quota' counts usage per calendar period"`
	Limit       Amount     `yaml:"limit" required:"unless parent" min:"1" max:"1000000000000000" doc:"units per window, such as 1000 or 10GiB, or a percentage of the parent's limit, such as 5%; defaults to 100% if 'parent' is set"`
	Window      Window     `yaml:"window" default:"1s" min:"1ms" max:"8760h" doc:"period that the limit applies to: a duration or, for a quota, hour, day, week, month, year or never. Ignored by the concurrency algorithm"`
	Burst       Amount     `yaml:"burst" min:"1" max:"1000000000000000" doc:"bucket size, in units or as a percentage of the parent policy's burst; defaults to 'limit'. Applies to token_bucket, leaky_bucket and adaptive"`
	Scope       string     `yaml:"scope" default:"local" enum:"local,cluster,strict" doc:"where the limit is enforced. With 'local', each gateway keeps its own counters. With 'cluster', gateways share one exact limit without a database. With 'strict', they share it through Redis, which every request calls. If it is omitted, the parent's scope or default_scope applies"`
	OnOutage    string     `yaml:"on_outage" default:"cluster" enum:"cluster,local,open,closed" doc:"what a strict policy does while Redis is down. 'cluster' falls back to cluster scope (or local scope if there is no cluster). 'local' enforces the limit on each gateway separately. 'open' allows all requests. 'closed' rejects all requests with 503, and is the default if 'window' is 'never'"`
	Routes      []string   `yaml:"routes" doc:"names of the routes that this applies to; default: all routes"`
	When        string     `yaml:"when" doc:"CEL condition; the policy applies only to requests that meet it"`
	Mode        string     `yaml:"mode" default:"enforce" enum:"enforce,shadow,off" doc:"enforcement mode; 'shadow' counts and reports requests but never rejects them"`
	Parent      string     `yaml:"parent" doc:"parent policy; a request is charged to both policies or to neither. Omitted keys are inherited, except for 'overrides' and 'burst' (which defaults to 'limit')"`
	Overrides   []Override `yaml:"overrides" doc:"a different limit or mode for some requests; the first match that sets each one wins. Not inherited"`
	SharedCount bool       `yaml:"shared_count" sparse:"view" doc:"if true, each key has one usage counter across all overrides, so usage carries over when a client's plan changes. Applies to quota, concurrency, and fixed or sliding windows of a minute or more"`
	Granularity int        `yaml:"granularity" default:"60" min:"1" max:"1000" doc:"number of sub-windows in a sliding window; higher values are more accurate but use more memory per bucket"`
	Priority    string     `yaml:"priority" enum:"critical,high,normal,low" doc:"queue priority of requests under this policy"`
	Cost        string     `yaml:"cost" default:"1" doc:"CEL expression for a request's cost in units; must return a non-negative integer"`
	Settle      string     `yaml:"settle" doc:"CEL expression that computes the actual cost from the request and response; the difference from the initial cost is charged or refunded"`
	Action      string     `yaml:"action" default:"reject" enum:"reject,queue,tag" doc:"what to do with requests over the limit. 'reject' returns 429; 'queue' waits up to max_wait before returning 429; 'tag' forwards the request with a Weir-Limited header"`
	MaxWait     Duration   `yaml:"max_wait" default:"0s" max:"1m" doc:"how long a request can wait, which is required if 'action' is 'queue'; a longer wait rejects fewer requests but keeps more in the queue. If 'settle' counts messages, it is also how long a stream can pause before it is closed; without it, that is one minute"`
	Timezone    string     `yaml:"timezone" default:"UTC" doc:"time zone of a quota's calendar, such as Europe/Berlin"`
	Status      int        `yaml:"status" default:"429" enum:"429,402" sparse:"view" doc:"status code when a quota is used up; 402 tells clients to pay rather than retry"`

	Order string `yaml:"order" default:"arrival" enum:"arrival,fair" sparse:"view" doc:"who goes first if 'action' is 'queue'. 'arrival' is first come, first served. 'fair' serves by priority, and then by the tenants and weights of backpressure.queue"`

	Penalty   *Penalty `yaml:"penalty" sparse:"view" doc:"refuses a key for a time after it has exceeded the limit. Not inherited"`
	ResetWhen string   `yaml:"reset_when" sparse:"view" doc:"CEL condition on the request and response; if it is true, the key's usage in this policy is reset"`
	Distinct  string   `yaml:"distinct" sparse:"view" doc:"dimension whose different values are counted instead of requests; a value that is already counted passes. The algorithm defaults to sliding_window, and can also be fixed_window or quota"`

	FormerNames   []string `yaml:"former_names" sparse:"view" doc:"up to 3 previous names of the policy, so that usage counters survive a rename. Not inherited"`
	ChargeRetries bool     `yaml:"charge_retries" sparse:"view" doc:"if true, each retry that weir sends costs as much as the request, and a retry that exceeds the limit is not sent. Use it for a policy that models an upstream service's limit"`
	Prepaid       bool     `yaml:"prepaid" sparse:"view" doc:"if true, invoices leave out the tokens that this quota has charged, because the customer has already paid for them. Requires response.price in 'settle'"`
	PathSpellings string   `yaml:"path_spellings" default:"auto" enum:"auto,together,apart" sparse:"view" doc:"whether a policy keyed by path treats /a, /A and /a/ as the same path. With 'auto', they share one counter, but a quota keeps a separate counter that it already has until its period ends"`
	Sharing       string   `yaml:"sharing" default:"exact" enum:"exact,approximate" sparse:"view" doc:"how a cluster shares a bucket, or a window shorter than a minute. With 'exact', a request near the limit waits for one round trip to another gateway. With 'approximate', requests never wait, but the limit has an error bound that the API reports; use it for gateways in distant regions"`
	OnLostGateway string   `yaml:"on_lost_gateway" default:"auto" enum:"auto,allow,wait" sparse:"view" doc:"what to do when the remaining units of a shared limit may be held by an unresponsive gateway. 'allow' grants the units anyway, which can exceed the limit by a bounded amount. 'wait' returns 429 for a few seconds, and whenever another gateway's answer is late. 'auto' means 'wait' for quotas that never renew, and otherwise 'allow', but a concurrency limit still counts the permits that the gateway is known to hold"`

	Depth int // how many ancestors it has: 0 for a policy without parent

	api bool // it came by the API

	statesPrepaid bool   // Its text has the key prepaid, whether true or false.
	omitsBurst    bool   // whether Burst is only a copy of Limit
	differs       uint64 // a bit for each sparse key whose value is not its parent's
	warning       string // about its scope

	hasDefaultScope bool // whether it is shared because of default_scope

	reading *byte // shared by copies; see Same

	byDescriptor bool

	warnings *WarningCache // set for a policy from the API, because finding its warnings parses its expressions
}

// Override is a different limit or mode for requests that meet When.
type Override struct {
	When  string `yaml:"when" required:"true" doc:"CEL condition that selects the requests to override"`
	Limit Amount `yaml:"limit" required:"unless mode" min:"1" max:"1000000000000000" words:"unlimited=-1,0=-2" doc:"units per window, or a percentage of the parent's limit. 'unlimited' exempts the request, and 0 refuses it"`
	Burst Amount `yaml:"burst" min:"1" max:"1000000000000000" doc:"bucket size, in units or as a percentage of the parent policy's burst; defaults to 'limit'. An override that doesn't lower a client's limit also keeps its larger burst"`
	Name  string `yaml:"name" sparse:"view" doc:"name that preserves the override's buckets when you edit its condition. Must be unique in the policy; may contain letters, digits, underscores, dots and hyphens"`
	Mode  string `yaml:"mode" enum:"enforce,shadow" sparse:"view" doc:"mode for these requests instead of the policy's. An override with only a mode changes no limit, and hides no other override"`

	omitsBurst bool // whether Burst is only a copy of Limit
	keepsBurst bool // whether the policy's larger burst applies instead, so that views omit the copy
}

// SetsLimit reports whether the override has a limit, and not only a mode.
func (o *Override) SetsLimit() bool { return o.Limit != Amount{} }

// OmitsBurst reports whether the algorithm has a burst, and the override names none.
func (o *Override) OmitsBurst() bool { return o.omitsBurst }

// Penalty says how long a key is refused after it has exceeded its limit.
type Penalty struct {
	For Duration `yaml:"for" required:"true" alone:"true" min:"1s" max:"8760h" doc:"how long a key's first penalty lasts"`
	Max Duration `yaml:"max" default:"0s" max:"8760h" doc:"longest penalty; each repeat doubles the penalty up to this length. Repeats are forgotten this long after a penalty has ended. Defaults to 'for'"`
}

// Longest returns the length at which a penalty stops doubling.
func (p *Penalty) Longest() time.Duration { return max(p.For, p.Max) }

// Numbers are a limit and a burst in units. Both are Unlimited or ZeroLimit if the limit is.
type Numbers struct{ Limit, Burst int64 }

// KeepingBurst returns n, which names no burst, as it applies to a client that would otherwise have the numbers without.
// Unless n lowers the limit, the client keeps a larger burst.
func (n Numbers) KeepingBurst(without Numbers) Numbers {
	if without.Limit > 0 && n.Limit >= without.Limit {
		n.Burst = max(n.Burst, without.Burst)
	}
	return n
}

// Numbers returns the limit and burst under an override (-1 for none), with shares resolved against parent. Shares round down, to at
// least 1. An omitted burst follows the limit. For algorithms without a burst, Burst equals Limit.
func (p *Policy) Numbers(override int, parent Numbers) Numbers {
	limit, burst := p.amounts(override)
	n := Numbers{Limit: limit.of(parent.Limit)}
	n.Burst = n.Limit
	if p.bursts() && n.Limit >= 0 {
		n.Burst = burst.of(parent.Burst)
	}
	if n.Limit > 0 && n.Burst < 0 { // a share of a parent that has no burst
		n.Burst = n.Limit
	}
	return n
}

// Relative reports whether the numbers under an override (-1 for none) depend on the parent's.
func (p *Policy) Relative(override int) bool {
	limit, burst := p.amounts(override)
	return limit.Share > 0 || (burst.Share > 0 && p.bursts())
}

// Counts reports whether the policy is a count rather than a rate: a quota, a concurrency limit, or a fixed or sliding window of a
// minute or more. A window that counts distinct values is a count at any length.
func (p *Policy) Counts() bool {
	switch p.Algorithm {
	case "quota", "concurrency":
		return true
	case "fixed_window", "sliding_window":
		return p.Window.Every >= time.Minute || p.Distinct != ""
	}
	return false
}

// HasBothModes reports whether overrides make the policy enforced for some requests, and in shadow mode for others.
func (p *Policy) HasBothModes() bool {
	return p.Mode != "off" && slices.ContainsFunc(p.Overrides, func(o Override) bool { return o.Mode != "" && o.Mode != p.Mode })
}

// MayEnforce reports whether the policy is enforced for some requests.
func (p *Policy) MayEnforce() bool { return p.Mode == "enforce" || p.HasBothModes() }

// LimitOverrides returns a copy of the overrides that set a limit.
func (p *Policy) LimitOverrides() []Override {
	return slices.DeleteFunc(slices.Clone(p.Overrides), func(o Override) bool { return !o.SetsLimit() })
}

// Needs returns the dimensions that a request must have for the policy to apply.
func (p *Policy) Needs() []string {
	if p.Distinct == "" {
		return p.Dimensions
	}
	return append(slices.Clip(p.Dimensions), p.Distinct)
}

// WaitsForLostGateway reports whether the units that a silent gateway may hold stay reserved.
func (p *Policy) WaitsForLostGateway() bool {
	if p.OnLostGateway == "auto" {
		return p.Algorithm == "concurrency" || !p.Window.Renews()
	}
	return p.OnLostGateway != "allow"
}

// SavesCounts reports whether the policy is a count that a restart must not refill: a quota, or a window of an hour or more.
func (p *Policy) SavesCounts() bool {
	return p.Algorithm == "quota" || p.Counts() && p.Algorithm != "concurrency" && p.Window.Every >= limiter.SlowRefill
}

// FromAPI reports whether the policy was created through the API.
func (p *Policy) FromAPI() bool { return p.api }

// Warning says why the policy's scope may not do what its author expects. It reports false if there is no doubt.
func (p *Policy) Warning() (Fault, bool) {
	if p.warning == "" {
		return Fault{}, false
	}
	return Fault{File: "policy " + p.Name, Path: "scope", Message: "scope: " + p.warning}, true
}

// ScopeWarning returns the message of [Policy.Warning] without its key, or "".
func (p *Policy) ScopeWarning() string { return p.warning }

// OmitsBurst reports whether the algorithm has a burst, and the policy names none.
func (p *Policy) OmitsBurst() bool { return p.omitsBurst }

// Same reports whether p and q are copies of one checked policy, which implies the same file and the same ancestors.
func (p *Policy) Same(q *Policy) bool { return p.reading != nil && p.reading == q.reading }

// amounts returns the limit and burst by that override, -1: none.
func (p *Policy) amounts(override int) (limit, burst Amount) {
	limit, burst = p.Limit, p.Burst
	if override >= 0 {
		limit, burst = p.Overrides[override].Limit, p.Overrides[override].Burst
	}
	if burst == (Amount{}) {
		burst = limit
	}
	return limit, burst
}

// bursts reports whether the algorithm has a burst.
func (p *Policy) bursts() bool {
	return !slices.Contains([]string{"sliding_window", "fixed_window", "concurrency", "quota"}, p.Algorithm)
}

// hasWindows reports whether the algorithm counts in windows or periods.
func (p *Policy) hasWindows() bool {
	return slices.Contains([]string{"sliding_window", "fixed_window", "quota"}, p.Algorithm)
}

// of returns the units that a stands for where the parent has n. It is exact: 29% of 100 is 29, though 0.29×100 is less.
func (a Amount) of(n int64) int64 {
	if a.Share == 0 {
		return a.Units
	}
	if n < 0 { // a share of unlimited or of 0 is the same
		return n
	}
	share := min(uint64(math.Round(float64(a.Share)*shareUnit)), shareUnit)
	hi, lo := bits.Mul64(uint64(max(n, 0)), share)
	units, _ := bits.Div64(hi, lo, shareUnit)
	return max(int64(units), 1)
}

// Expressions yields each of the policy's CEL expressions with its key, including the empty ones.
func (p *Policy) Expressions() iter.Seq2[string, string] {
	return func(yield func(key, source string) bool) {
		if !yield("when", p.When) || !yield("cost", p.Cost) || !yield("settle", p.Settle) || !yield("reset_when", p.ResetWhen) {
			return
		}
		for i, o := range p.Overrides {
			if !yield(fmt.Sprintf("overrides[%d].when", i), o.When) {
				return
			}
		}
	}
}
