package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"go.yaml.in/yaml/v4"

	"weir/internal/config/faultkind"
	"weir/internal/config/yamltree"
	"weir/internal/match/expr"
	"weir/limiter"
)

// checkPolicies gives policies what they inherit, and checks them.
func (k *checker) checkPolicies() {
	list, _ := yamltree.Locate(k.root, "policies")
	texts := make([]policyText, len(k.c.Policies))
	for i := range texts {
		n := list
		if list.Kind == yaml.SequenceNode && i < len(list.Content) && yamltree.Follow(list.Content[i]) != nil {
			n = yamltree.Follow(list.Content[i])
		}
		texts[i] = policyText{node: n, path: fmt.Sprintf("policies[%d]", i), faults: k.faults}
	}
	b := newPolicySet(k.c.Policies, 0, texts, k.known)
	b.inherit()
	b.check()
}

// check records every fault of the policies from first, which have what they inherit.
func (b *policySet) check() {
	for i := b.first; i < len(b.policies); i++ {
		b.checkName(i)
		b.checkOverrideNames(i)
		b.checkNamed(i, "dimension", b.policies[i].Dimensions, &b.known.dimensions)
		b.checkNamed(i, "route", b.policies[i].Routes, &b.known.routes)
		b.checkExpressions(i)
		if !b.text(i).broken {
			b.checkAlgorithm(i)
			b.checkDistinct(i)
			b.checkPenalty(i)
			b.checkScope(i)
			b.checkShares(i)
			b.checkNumbers(i)
		}
	}
	b.checkFormerNames()
	b.checkAlways()
}

func (b *policySet) checkName(i int) {
	name := b.policies[i].Name
	if name == "" {
		return // recorded as missing
	}
	if !nameForm.MatchString(name) {
		b.fault(i, "name", "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(name))
	}
	j := b.index[name]
	if j == i {
		return
	}
	where := "a policy in the configuration file"
	if b.policies[j].api {
		where = "another policy created through the API"
	} else if t := b.text(j); t != nil {
		n, _ := yamltree.Locate(t.node, "name")
		where = fmt.Sprintf("%s on line %s", cmp.Or(t.path, "another policy"), t.faults.line(yamltree.PlaceOf(n).Line))
	}
	b.fault(i, "name", "the name %s is already used by %s: choose another name", quote(name), where)
}

// checkOverrideNames checks the names that a policy's overrides have.
func (b *policySet) checkOverrideNames(i int) {
	first := map[string]int{}
	for j, o := range b.policies[i].Overrides {
		if o.Name == "" {
			continue
		}
		key := fmt.Sprintf("overrides[%d].name", j)
		if !nameForm.MatchString(o.Name) {
			b.fault(i, key, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(o.Name))
		}
		if other, taken := first[o.Name]; taken {
			b.fault(i, key, "the name %s is already used by overrides[%d]: choose another name", quote(o.Name), other)
		} else {
			first[o.Name] = j
		}
	}
}

// checkNamed checks the dimensions or routes that a policy itself names.
func (b *policySet) checkNamed(i int, what string, names []string, known *nameSet) {
	if !b.text(i).has(what + "s") {
		return
	}
	seen := make(map[string]bool, len(names))
	for j, name := range names {
		if b.text(i).faults.full() {
			return
		}
		key := fmt.Sprintf("%ss[%d]", what, j)
		if !known.has(name) {
			b.fault(i, key, "%s", b.hints.undefined(what, name, known.list))
		}
		if seen[name] {
			b.fault(i, key, "the %s %s appears twice: remove one", what, quote(name))
		}
		seen[name] = true
	}
}

// checkExpressions checks what a policy itself has of CEL.
func (b *policySet) checkExpressions(i int) {
	p, t := &b.policies[i], b.text(i)
	check := func(key, problem string) {
		if problem != "" {
			b.fault(i, key, "%s", problem)
		}
	}
	compile := func(key, src string, kind expr.Kind) { check(key, b.known.exprs.compile(src, kind)) }
	if p.When != "" && t.has("when") {
		compile("when", p.When, expr.Bool)
	}
	for j := range min(len(p.Overrides), maxVariants) { // checkNumbers refuses more
		if when := p.Overrides[j].When; when != "" {
			compile(fmt.Sprintf("overrides[%d].when", j), when, expr.Bool)
		}
	}
	if t.has("cost") {
		if n, err := strconv.ParseInt(p.Cost, 10, 64); err != nil {
			compile("cost", p.Cost, expr.Int)
		} else if n < 0 || n > maxUnits {
			b.fault(i, "cost", "%s is out of range: use 0 to %d, or a CEL expression that returns a value in that range", quote(p.Cost), maxUnits)
		}
	}
	if p.Settle != "" && t.has("settle") {
		check("settle", b.known.exprs.compileOnResponse(p.Settle, (*expr.Env).CompileSettle))
	}
	for _, own := range []struct{ key, src string }{{"cost", p.Cost}, {"settle", p.Settle}} {
		if t.has(own.key) && b.known.exprs.readsTokens(own.src) {
			check(own.key, b.known.whyNoTokens(p.Routes))
			break
		}
	}
	if p.ResetWhen != "" && t.has("reset_when") {
		check("reset_when", b.known.exprs.compileOnResponse(p.ResetWhen, (*expr.Env).CompileResponseCondition))
	}
	b.checkPrice(i)
}

// checkPrice checks a policy that charges money.
func (b *policySet) checkPrice(i int) {
	p, t, exprs := &b.policies[i], b.text(i), &b.known.exprs
	for _, own := range []struct{ key, src string }{{"cost", p.Cost}, {"settle", p.Settle}} {
		if !t.has(own.key) || !exprs.readsPrice(own.src) {
			continue
		}
		if problem := b.known.prices.whyUnfit(p); problem != "" {
			b.fault(i, own.key, "%s", problem)
		}
		break
	}
	isJudged := t.has("prepaid") && exprs.env != nil && !t.faults.paths[t.at("settle")]
	if isJudged && p.Prepaid && (p.Algorithm != "quota" || !exprs.readsPrice(p.Settle)) {
		b.fault(i, "prepaid", "only a quota that charges the price can pay for tokens: set `algorithm: quota` and `settle: response.price`")
	}
	p.statesPrepaid = t.has("prepaid")
	for _, key := range []string{"on_outage", "prepaid"} { // It may inherit one of them.
		if t.has(key) && p.Prepaid && p.OnOutage == "open" {
			b.fault(i, key, "with `prepaid: true` and `on_outage: open`, neither the credit nor the invoice is charged while Redis is down: set `on_outage: closed`")
			break
		}
	}
}

// checkAlgorithm checks that a policy has what its algorithm and action need, and itself gives nothing of others.
func (b *policySet) checkAlgorithm(i int) {
	p, t, usual := &b.policies[i], b.text(i), policyDefaults()
	if p.Algorithm == "quota" && p.Window.Calendar == "" {
		b.fault(i, "window", "a quota's window must be hour, day, week, month or year, not %v; set `window: month` or `window: never`, or use `algorithm: fixed_window`", p.Window)
	} else if p.Algorithm != "quota" && !p.Window.Renews() {
		b.fault(i, "window", "`window` can be `never` only for a quota; set `algorithm: quota`")
	} else if p.Algorithm != "quota" && p.Window.Calendar != "" {
		b.fault(i, "window", "`window` can be %v only for a quota; set `algorithm: quota`, or use a duration such as `window: 24h`", p.Window)
	}
	if !p.bursts() {
		const problem = "%s does not support burst (only token_bucket, leaky_bucket and adaptive do): remove `burst`"
		if p.Burst != (Amount{}) {
			b.fault(i, "burst", problem, p.Algorithm)
		}
		for j := range p.Overrides {
			if p.Overrides[j].Burst != (Amount{}) {
				b.fault(i, fmt.Sprintf("overrides[%d].burst", j), problem, p.Algorithm)
			}
		}
	}
	if p.Algorithm != "sliding_window" && p.Granularity != usual.Granularity {
		b.fault(i, "granularity", "%s has no sub-windows; remove `granularity`, or set `algorithm: sliding_window`", p.Algorithm)
	}
	if p.Algorithm != "quota" && p.Timezone != usual.Timezone {
		b.fault(i, "timezone", "%s does not use calendar periods; remove `timezone`, or set `algorithm: quota, window: day`", p.Algorithm)
	}
	if p.Algorithm != "quota" && p.Status != usual.Status {
		b.fault(i, "status", "only a quota can respond with %d; remove `status`, or set `algorithm: quota`", p.Status)
	}
	if t.has("timezone") {
		if _, err := time.LoadLocation(p.Timezone); err != nil || p.Timezone == "" {
			b.fault(i, "timezone", "%s is not a valid time zone: use UTC or an IANA name such as Europe/Berlin", quote(p.Timezone))
		} else if p.Timezone == "Local" {
			b.fault(i, "timezone", "the Local time zone can differ between machines: use a name such as Europe/Berlin")
		}
	}
	if p.MaxWait > 0 && !b.waits(p) {
		b.fault(i, "max_wait", "requests are not queued when `action` is %s; remove max_wait, or set `action: queue`", p.Action)
	} else if p.Action == "queue" && p.MaxWait == 0 {
		b.fault(i, "max_wait", "is missing; the `queue` action requires a maximum wait, for example `max_wait: 500ms`")
	}
	if p.Action != "queue" && p.Order == "fair" {
		b.fault(i, "order", "requests are not queued when `action` is %s; remove order, or set `action: queue` and `max_wait`", p.Action)
	}
	if p.OnLostGateway != usual.OnLostGateway && !p.Counts() {
		b.fault(i, "on_lost_gateway", "%s per %v is a rate limit, and rate limits reserve no units for an unresponsive gateway: remove on_lost_gateway", p.Algorithm, p.Window)
	}
	if p.Sharing != usual.Sharing && p.Counts() {
		b.fault(i, "sharing", "quotas, concurrency limits and windows of a minute or more are always exact: remove `sharing`")
	}
	if p.ChargeRetries && p.Algorithm == "concurrency" {
		b.fault(i, "charge_retries", "a request keeps its concurrency permit for all its attempts, so there is nothing to charge: remove `charge_retries`")
	}
	if p.SharedCount && !p.Counts() {
		b.fault(i, "shared_count", "%s per %v is a rate limit, so it has no usage counter to share between overrides: remove shared_count, "+
			"or use quota, concurrency, or a fixed or sliding window of 1m or more", p.Algorithm, p.Window)
	}
	if p.Algorithm == "concurrency" && p.Settle != "" {
		b.fault(i, "settle", "a concurrency policy releases its permits when the request finishes, so there is nothing to settle: remove `settle`")
	}
	if p.Algorithm == "concurrency" && p.ResetWhen != "" {
		b.fault(i, "reset_when", "a concurrency policy releases its permits when the request finishes, so there is nothing to reset: remove `reset_when`")
	}
	if per := p.Window.Every; p.Algorithm == "sliding_window" && per > 0 && per/time.Duration(p.Granularity) < minPart {
		b.fault(i, "granularity", "%d sub-windows of %v would be shorter than %v each; set `granularity: %d` or less, or a longer window",
			p.Granularity, p.Window, minPart, per/minPart)
	}
}

// checkDistinct checks that a policy can count the different values that it names.
func (b *policySet) checkDistinct(i int) {
	p := &b.policies[i]
	switch {
	case p.Distinct == "":
	case !b.known.dimensions.has(p.Distinct):
		b.fault(i, "distinct", "%s", b.hints.undefined("dimension", p.Distinct, b.known.dimensions.list))
	case slices.Contains(p.Dimensions, p.Distinct):
		b.fault(i, "distinct", "%s is part of the policy's key, so each key has only one value of it: remove it from `dimensions`", quote(p.Distinct))
	case !p.hasWindows():
		b.fault(i, "algorithm", "%s cannot count distinct values: use sliding_window, fixed_window or quota", p.Algorithm)
	case p.Algorithm != "quota" && p.Window.Calendar == "" && p.Window.Every < time.Second:
		b.fault(i, "window", "a policy with `distinct` needs a window of at least 1s")
	case p.Cost != "1" && (p.Cost != "0" || p.Settle == ""):
		b.fault(i, "cost", "with `distinct`, each new value costs one unit: remove `cost`, or set it to 0 and let `settle` decide")
	}
}

func (b *policySet) checkPenalty(i int) {
	if p := b.policies[i].Penalty; p != nil && p.Max != 0 && p.Max < p.For {
		b.fault(i, "penalty.max", "the longest penalty is shorter than the first one: raise `max`, or remove it")
	}
}

// checkShares checks that a policy without a parent has no share of it.
func (b *policySet) checkShares(i int) {
	p := &b.policies[i]
	if p.Parent != "" || b.text(i).has("parent") {
		return
	}
	check := func(key string, a Amount) {
		if a.Share > 0 {
			b.fault(i, key, "%v is a percentage, but the policy has no parent: set `parent`, or use a number of units", a)
		}
	}
	check("limit", p.Limit)
	if b.text(i).has("burst") {
		check("burst", p.Burst)
	}
	for j := range p.Overrides {
		o := &p.Overrides[j]
		check(fmt.Sprintf("overrides[%d].limit", j), o.Limit)
		if o.Burst != o.Limit {
			check(fmt.Sprintf("overrides[%d].burst", j), o.Burst)
		}
	}
}

// checkNumbers checks every limit and burst that a policy may have.
func (b *policySet) checkNumbers(i int) {
	p := &b.policies[i]
	if len(p.Overrides) >= maxVariants {
		b.fault(i, "overrides", "the policy has %d overrides, but the limit is %d (%d limits including the policy's "+
			"own): combine conditions, or split the policy", len(p.Overrides), maxVariants-1, maxVariants)
		return
	}
	if n := b.variants(i); n > maxVariants {
		b.fault(i, "overrides", "these overrides combine with those of parent policies into %d limits, but the maximum is %d: use fewer overrides, or absolute numbers instead of percentages", n, maxVariants)
		return
	}
	for o := -1; o < len(p.Overrides); o++ {
		at := ""
		if o >= 0 {
			at = fmt.Sprintf("overrides[%d].", o)
		}
		limit, burst := p.amounts(o)
		if limit.Units < 0 && burst != limit {
			b.fault(i, at+"burst", "a limit of %v cannot have a burst: remove `burst`", limit)
		}
		setsOnlyMode := o >= 0 && p.Overrides[o].Mode != "" && !p.Overrides[o].SetsLimit()
		if setsOnlyMode && burst != limit {
			b.fault(i, at+"burst", "an override without a limit cannot have a burst: add `limit`, or remove `burst`")
		}
		for _, n := range b.numbersBy(i, o) {
			if p.Algorithm == "sliding_window" && n.Limit > maxSliding {
				b.fault(i, at+"limit", "a limit of %d exceeds the sliding window maximum of %d: lower it, or use another algorithm", n.Limit, maxSliding)
			}
			if !p.bursts() || p.Window.Every == 0 || n.Limit <= 0 { // a missing limit is already recorded
				continue
			}
			r := limiter.Rate{N: n.Limit, Per: p.Window.Every, Burst: n.Burst}
			err := r.Validate()
			if err == nil && p.Algorithm == "adaptive" { // it may double its rate
				r.N *= 2
				err = r.Validate()
			}
			if err != nil {
				b.fault(i, at+"burst", "%v: use a smaller burst", err)
				break
			}
		}
	}
}

// variants returns how many limits policy i may have: as many as its overrides and none of them, and if any is a share, each of
// them for each of its parent's. A parent that has too many, which is recorded there, counts as one.
func (b *policySet) variants(i int) int {
	p := &b.policies[i]
	own, relative := len(p.Overrides)+1, false
	for o := -1; o < len(p.Overrides); o++ {
		relative = relative || p.Relative(o)
	}
	if !relative || p.Parent == "" {
		return own
	}
	if above := b.variants(b.index[p.Parent]); above <= maxVariants {
		return own * above
	}
	return own
}

// numbers returns the limits and bursts that policy i may have, or none if they are too many.
func (b *policySet) numbers(i int) []Numbers {
	if b.allowed[i] != nil {
		return b.allowed[i]
	}
	all := []Numbers{}
	if b.variants(i) <= maxVariants {
		for o := -1; o < len(b.policies[i].Overrides); o++ {
			all = append(all, b.numbersBy(i, o)...)
		}
	}
	b.allowed[i] = all
	return all
}

// numbersBy returns those by one override, or none of them.
func (b *policySet) numbersBy(i, override int) []Numbers {
	p := &b.policies[i]
	if override >= 0 && !p.Overrides[override].SetsLimit() {
		return nil
	}
	if !p.Relative(override) || p.Parent == "" {
		return []Numbers{p.Numbers(override, Numbers{})}
	}
	parents := b.numbers(b.index[p.Parent])
	all := make([]Numbers, len(parents))
	for j, n := range parents {
		all[j] = p.Numbers(override, n)
	}
	return all
}

// checkScope checks who a policy is kept together with.
func (b *policySet) checkScope(i int) {
	p, t := &b.policies[i], b.text(i)
	if p.Scope != "strict" && t.has("on_outage") && p.OnOutage != "cluster" {
		b.fault(i, "on_outage", "on_outage applies only to `scope: strict`, but the scope is %s", p.Scope)
	}
	missesDefault := p.Scope == "local" && b.known.sharesByDefault && !t.has("scope") && p.Parent == ""
	switch {
	case p.Mode == "off":
	case p.Scope == "cluster" && b.known.sharesByDefault && !b.known.clustered: // default_scope has the warning.
	case p.Scope == "cluster" && !b.known.clustered:
		p.warning = "clustering is not enabled, so the limit applies to this gateway only; set `cluster: {enabled: true}` to share the limit"
	case missesDefault:
		p.warning = "the limit is too large to share, so each gateway grants all of it; lower it, or set `scope: local` if that is intended"
	case p.Scope == "strict" && !b.known.stored:
		b.fault(i, "scope", "the strict scope requires Redis%s",
			phrase{fileOnly: "; set `redis: {addresses: [\"127.0.0.1:6379\"]}`", kind: faultkind.NeedsSection})
	}
	if p.Scope == "cluster" && p.Limit.Units > maxShared {
		b.fault(i, "limit", "%d is too large for `scope: cluster`, where the maximum is %d: lower it, or set `scope: local`",
			p.Limit.Units, int64(maxShared))
	}
}

// unconditional holds policies without a condition that apply to the same requests.
type unconditional struct {
	by  []int // those that apply by themselves, in order
	all []int // and their ancestors
}

// always says whether a request on a policy's routes is always charged for it, if its dimensions have a value.
func (p *Policy) always() bool { return p.Mode != "off" && p.When == "" && !p.byDescriptor }

// add adds policy i with its ancestors, but not those of besides.
func (a *unconditional) add(b *policySet, i int, besides *unconditional) {
	a.by = append(a.by, i)
	for range MaxDepth + 1 {
		p := &b.policies[i]
		if p.always() && !slices.Contains(a.all, i) && (besides == nil || !slices.Contains(besides.all, i)) {
			a.all = append(a.all, i)
		}
		above, ok := b.index[p.Parent]
		if !ok {
			return
		}
		i = above
	}
}

// checkAlways checks that no request is charged for too many policies that have no condition. How many of those with one hold
// at once cannot be told. The fault is of the policy that is one too many, which is none of those before first.
func (b *policySet) checkAlways() {
	advice := phrase{
		always:   "including parent policies",
		fileOnly: ": add a `routes` list or a `when` condition to some policies, or turn some off",
		kind:     faultkind.NeedsSection,
	}
	var everywhere unconditional
	for i := range b.policies {
		p := &b.policies[i]
		if len(p.Routes) > 0 || !p.always() {
			continue
		}
		if everywhere.add(b, i, nil); len(everywhere.all) > maxAlways {
			b.fault(i, "", "more than %d unconditional policies could apply to one request, %s", maxAlways, advice)
			return
		}
	}
	of := map[string]*unconditional{} // by route, besides everywhere
	for i := range b.policies {
		p := &b.policies[i]
		if !p.always() {
			continue
		}
		for _, name := range p.Routes {
			on := of[name]
			if on == nil {
				on = &unconditional{}
				of[name] = on
			}
			if len(everywhere.all)+len(on.all) > maxAlways {
				continue // told
			}
			if on.add(b, i, &everywhere); len(everywhere.all)+len(on.all) > maxAlways {
				last := b.oneTooMany(&everywhere, on)
				key := ""
				if r := slices.Index(b.policies[last].Routes, name); r >= 0 {
					key = fmt.Sprintf("routes[%d]", r)
				}
				b.fault(last, key, "more than %d unconditional policies could apply to the route %s, %s", maxAlways, quote(name), advice)
			}
		}
	}
}

// oneTooMany returns the first of the policies that apply, in order, with which they are more than maxAlways.
func (b *policySet) oneTooMany(everywhere, on *unconditional) int {
	by := slices.Concat(everywhere.by, on.by)
	slices.Sort(by)
	var sum unconditional
	for _, i := range by {
		if sum.add(b, i, nil); len(sum.all) > maxAlways {
			return i
		}
	}
	panic("BUG: config: policies counted twice")
}
