package overview

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/alerts"
	"weir/fleet"
	"weir/gateway/load"
	"weir/gateway/policy"
	"weir/gateway/pool"
	"weir/internal/base/printable"
	"weir/internal/observe/sink"
)

// The levels of a problem.
const (
	Well    = iota
	Notable // worth a look
	Serious // somebody must act now
)

const (
	slowQueueMS = 50
	fullFor     = 3 * time.Second  // until a pool that only queues briefly is worth a look
	startTakes  = 15 * time.Second // from a gateway's join until it reports
	maxPerKind  = 5                // conditions that are listed
)

// Status is the response to GET /api/v1/status.
type Status struct {
	Node        string    `json:"node" doc:"The gateway that served the request."`
	Level       int       `json:"level" doc:"The overall severity: 0 (healthy), 1 (needs attention) or 2 (serious)."`
	Headline    string    `json:"headline" doc:"A one-line summary of the fleet's health."`
	Problems    []Problem `json:"problems" doc:"The current problems, most severe first."`
	Grouped     []Problem `json:"grouped,omitempty" doc:"The same problems for people, with gateways that are down and their consequences as one entry. Omitted if that changes nothing."`
	Unreachable []string  `json:"unreachable" doc:"The gateways that did not respond and are not included in the results."`

	// Tenants are the fleet's heaviest values of queue.by, by pool. Gateways that are too old to report them are left out.
	Tenants map[string][]pool.TenantView `json:"tenants,omitempty" doc:"The fleet's busiest tenants, by pool. Excludes gateways whose version does not report tenants."`
}

// Problem is one thing that is wrong.
type Problem struct {
	Level int       `json:"level" doc:"The problem's severity: 1 (needs attention) or 2 (serious)."`
	Area  string    `json:"area" doc:"The affected area: pools, limits or fleet."`
	Href  string    `json:"href" doc:"The URL fragment of the console page that shows the problem."`
	Title [3]string `json:"title" doc:"The summary in three parts: the subject's name, the text after the name, and the text before it."`
	Text  string    `json:"text" doc:"A one-line summary of the problem."`
	Why   string    `json:"why" doc:"Details about the problem's cause or impact."`
	Since time.Time `json:"since,omitzero" doc:"When the problem began, if known."`

	Routine bool   `json:"routine,omitempty" doc:"Whether the problem needs no action. Routine problems don't affect the overall severity."`
	Warning string `json:"warning,omitempty" doc:"The gateway warning that this problem is based on, if any."`

	kind    string // kind of its alert condition, or gatewayAlone
	gateway string // name of the gateway that is down
}

// Status says what is wrong.
func (b *Board) Status() Status {
	var health answers[Health]
	var routes map[string]*reports
	var asking sync.WaitGroup
	asking.Go(func() { health = b.health.gather() })
	asking.Go(func() { routes = b.allReports() })
	others := b.traffic.gather()
	asking.Wait()
	health.current[b.from.Node] = new(b.from.Health())
	f := facts{now: time.Now(), node: b.from.Node, pools: b.busyPools(), load: b.from.Load(), keys: b.withLocalKeys(others),
		policies: b.policyRates(others.current), members: b.from.Fleet.View(nil).Members, health: health.current, unreachable: others.unreachable}
	f.others = others.current
	f.reports = routes
	f.lowered = b.lowered()
	f.shortfalls = b.shortfalls()
	return f.status()
}

// facts is everything that a Status is made from.
type facts struct {
	now         time.Time
	node        string
	pools       []busyPool
	load        load.View
	keys        []Key // the most refused first
	policies    []policyRate
	lowered     map[string]policy.Adaptation // this gateway's, by policy
	shortfalls  map[string]shortfall         // this gateway's, by shaping rule
	members     []fleet.MemberView
	health      map[string]*Health  // by gateway, including node
	others      map[string]*traffic // by gateway, without node
	reports     map[string]*reports // by gateway, including node
	unreachable []string

	found []Problem
}

func (f *facts) status() Status {
	f.found = []Problem{}
	for _, p := range f.pools {
		f.judgePool(p)
	}
	if shed := shedding(f.load.Shed); shed != "" || f.load.Level >= 1 && f.load.Pool == "" {
		f.addOverload(Serious, subject{"pools", "", "Gateway ", f.node}, strings.TrimSuffix("is overloaded: "+f.load.Worst, ": "), time.Time{}, shed)
	}
	f.judgeSlowdowns()
	f.judgeThrottling()
	f.judgeGateways()
	f.judgeConditions()
	f.judgeSharing()
	f.judgeProxies()
	f.judgeAdaptive()
	f.judgeGuarantees()
	f.judgeLimits()
	f.judgeSuspects()
	f.judgeWarnings()
	slices.SortStableFunc(f.found, func(a, b Problem) int { return b.weight() - a.weight() })
	s := Status{Node: f.node, Level: Well, Headline: "All is well", Problems: f.found, Unreachable: f.unreachable}
	s.Tenants = f.tenants()
	s.Grouped = f.grouped()
	if len(f.found) > 0 && !f.found[0].Routine {
		s.Level = f.found[0].Level
		s.Headline = f.found[0].Text
	}
	return s
}

// weight is the level that a problem gives to the status.
func (p Problem) weight() int {
	if p.Routine {
		return Well
	}
	return p.Level
}

// subject is what a problem is about, and where the console shows it.
type subject struct{ area, page, prefix, name string }

// doubledNoun matches text such as "gateway gateway-2".
var doubledNoun = regexp.MustCompile(`\b[Gg]ateway ((?i:gateway))`)

func (f *facts) add(level int, s subject, what string, since time.Time, why ...string) {
	href, name := strings.TrimSuffix("#/"+s.area+"/"+url.PathEscape(s.page), "/"), printable.Text(s.name)
	if s.prefix == "Gateway " && strings.HasPrefix(strings.ToLower(name), "gateway") {
		s.prefix = ""
	}
	f.found = append(f.found, Problem{
		Level: level,
		Area:  s.area,
		Href:  href,
		Title: [3]string{name, what, s.prefix},
		Text:  s.prefix + name + " " + what,
		Why:   doubledNoun.ReplaceAllString(sentences(why...), "$1"),
		Since: since.UTC().Truncate(time.Second),
	})
}

// addOverload is add for a problem that the console shows on its page about overload.
func (f *facts) addOverload(level int, s subject, what string, since time.Time, why ...string) {
	f.add(level, s, what, since, why...)
	p := &f.found[len(f.found)-1]
	p.Href = overloadPage + strings.TrimPrefix(p.Href, "#/"+s.area)
}

const overloadPage = "#/overload"

// held returns since when a condition of a pool has held at a gateway, or the zero time.
func (f *facts) held(node, kind, pool string) (since time.Time) {
	for _, c := range f.health[node].Conditions {
		if c.Kind == kind && c.Labels["pool"] == pool {
			since = earlier(since, c.Since)
		}
	}
	return since
}

// judgePool adds the worst that can be said about a pool.
func (f *facts) judgePool(p busyPool) {
	out, drained, reason, since := 0, 0, "", f.held(f.node, "breaker_open", p.Name)
	recovering := 0
	for _, e := range p.Endpoints {
		switch {
		case e.State == "draining":
			drained++
		case e.State == "healthy" && e.Breaker == "half_open":
			recovering++
		case e.Reason != "":
			out, reason = out+1, cmp.Or(reason, e.Name+": "+e.Reason)
			if began, err := time.Parse(time.RFC3339, e.Since); err == nil && e.State != "healthy" {
				since = earlier(since, began)
			}
		}
	}
	downAt, openAt := f.peersWith("pool_down", p.Name, 0), f.peersWith("breaker_open", p.Name, 0)

	s, all := subject{"pools", p.Name, "Pool ", p.Name}, len(p.Endpoints)
	lost, shed, full := count(out, "endpoint is unavailable", "endpoints are unavailable"), shedding(p.Queue.Shed), f.held(f.node, "pool_full", p.Name)
	queue := f.crowding(p)
	waiting := count(queue.waiting, "request is waiting", "requests are waiting")
	isFull := strings.TrimSuffix("is full: "+waiting, ": ")
	slowQueue := queue.waiting > 0 && queue.delayMS > slowQueueMS
	switch {
	case all > 0 && drained == all:
		f.add(Notable, s, "is drained", since, "No endpoints are accepting new requests")
	case out+drained == all:
		f.add(Serious, s, "has no available endpoints", since, cmp.Or(reason, p.LookupProblem()))
	case queue.refused > 0 && !full.IsZero():
		f.addOverload(Serious, s, isFull, full, queue.size+", and its queue is shedding "+number(queue.refused)+" requests per second", lost, shed)
	case shed != "" && p.Queue.Utilization > 0:
		reported := "The endpoints report a utilization of " + number(100*p.Queue.Utilization) + "%"
		f.addOverload(Serious, s, "has overloaded endpoints", full, reported, lost, shed)
	case shed != "":
		f.addOverload(Serious, s, isFull, full, queue.size, lost, shed)
	case p.Panic:
		f.add(Serious, s, "is using unhealthy endpoints", since, lost, reason)
	case len(downAt) > 0:
		f.add(Serious, s, "has no available endpoints at "+strings.Join(downAt, ", "), f.held(downAt[0], "pool_down", p.Name), f.node+" can still reach the pool")
	case out > 0:
		f.add(Notable, s, fmt.Sprintf("has lost %d of %d endpoints", out, all), since, reason, waiting)
	case slowQueue && queue.testing:
		f.addOverload(Notable, s, "may be overloaded", full, waiting+" while weir tests a concurrency limit")
	case slowQueue, !full.IsZero() && f.now.Sub(full) >= fullFor: // Waiting becomes a problem once clients are refused or give up.
		f.addOverload(Notable, s, isFull, full, queue.size)
	case len(queue.fullAt) > 0:
		since := f.held(queue.fullAt[0], "pool_full", p.Name)
		f.addOverload(Notable, s, "is full at "+strings.Join(queue.fullAt, ", "), since, f.node+" still has capacity")
	case recovering > 0:
		trials := count(recovering, "endpoint is", "endpoints are") + " accepting trial requests"
		f.add(Notable, s, "is recovering", since, trials, "A half-open circuit breaker closes after enough requests succeed")
	case len(openAt) > 0:
		f.add(Notable, s, "has an open breaker at "+strings.Join(openAt, ", "), f.held(openAt[0], "breaker_open", p.Name), f.node+" has no open breakers for this pool")
	}
}

// peersWith returns the other gateways at which a condition of a pool has held for at least long.
func (f *facts) peersWith(kind, pool string, long time.Duration) (nodes []string) {
	for node := range f.health {
		if since := f.held(node, kind, pool); node != f.node && !since.IsZero() && max(0, f.now.Sub(since)) >= long {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func shedding(byPriority map[string]load.ShedView) string {
	var shares []string
	for _, priority := range []string{"high", "normal", "low"} {
		if p := byPriority[priority].Probability; p > 0 {
			shares = append(shares, number(100*p)+"% of requests with "+priority+" priority")
		}
	}
	if len(shares) == 0 {
		return ""
	}
	return sentences("Load shedding is rejecting " + strings.Join(shares, ", "))
}

func (f *facts) judgeGateways() {
	own, members := f.health[f.node], f.members
	if len(members) == 0 {
		members = []fleet.MemberView{{Name: f.node}}
	}
	successors := fleet.Successors(members)
	for _, m := range members {
		s, h := subject{"fleet", "", "Gateway ", m.Name}, f.health[m.Name]
		if m.Slow && m.State != "dead" {
			f.add(Notable, s, "is slow", time.Time{}, "It is often late, so shared limits have stopped waiting for it. It still serves its own clients",
				"Check its CPU and its network")
		}
		checkAddress := "If " + m.Address.Addr().String() + " is the wrong address for it, set its cluster.advertise"
		switch file := fileMissingFrom(h, f.health); {
		case successors[m.Name] != "":
			f.add(Notable, s, "has crashed or is unreachable", m.Since, successors[m.Name]+" has joined since then")
			f.found[len(f.found)-1].Routine = true
		case m.State == "dead":
			f.add(Serious, s, "has crashed or is unreachable", m.Since, "The gateway's traffic is not included in these numbers", checkAddress)
			f.found[len(f.found)-1].gateway = m.Name
		case slices.Contains(f.unreachable, m.Name) && f.now.Sub(m.Since) >= startTakes && !m.Slow:
			f.add(Notable, s, "is not reporting", time.Time{}, "The gateway is slow or runs an older version, or its TCP port "+m.Address.String()+" is unreachable", "The gateway's traffic is not included in these numbers", checkAddress)
		case h == nil:
		case h.ControlStore != own.ControlStore && h.ControlStore != "":
			f.add(Serious, s, "does not share this gateway's control store", time.Time{},
				"API keys, suspensions and blocks differ between the gateways", "Give all gateways the same `control` section")
		case file.Overdue, file.Name != "" && f.health[file.Holder].reportsMissingFile(m.Name):
			f.add(Serious, s, "may be exposing protected routes", time.Time{},
				"The gateway lacks the protected routes that "+file.Holder+" has in "+printable.Text(file.Name),
				"Restore the file on this gateway, or remove it from all gateways if its routes are meant to go", h.ReloadError)
		case !h.ReloadFailed.IsZero():
			cause := "See the gateway's log for the error"
			if h.ReloadError != "" {
				cause = "Cause: " + h.ReloadError
			}
			effect := "The gateway is still using the previous configuration"
			if h.IsRepaired {
				effect = "The gateway is using the files that it found at startup, with its saved copy in place of the damaged ones"
			}
			f.add(Serious, s, "could not reload its configuration", h.ReloadFailed, effect, cause)
		case h.differsFrom(own):
			f.add(Notable, s, "is running a different configuration", time.Time{},
				"Routes, limits or API keys may differ depending on which gateway receives a request", "Give all gateways the same files and variables")
		}
	}
}

// judgeConditions adds the conditions of package alerts, each once for all gateways that see it.
func (f *facts) judgeConditions() {
	type sighting struct {
		alerts.Held
		nodes []string
	}
	all := map[string]*sighting{}
	for _, node := range slices.Sorted(maps.Keys(f.health)) {
		for _, c := range f.health[node].Conditions {
			s := cmp.Or(all[c.Key], &sighting{Held: c})
			all[c.Key], s.Since, s.nodes = s, earlier(s.Since, c.Since), append(s.nodes, node)
			s.Transient = s.Transient && c.Transient
		}
	}
	listed := map[string]int{}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		c, level, where := all[key], Notable, ""
		s, what := describe(c.Condition)
		if listed[c.Kind]++; what == "" || listed[c.Kind] > maxPerKind {
			continue
		}
		note := ""
		if c.Transient {
			note = "This is expected while gateways start or restart"
		} else if c.Severity == alerts.Critical {
			level = Serious
		}
		if len(c.nodes) < len(f.health) && c.Kind != "anomaly" && c.Kind != "shortage" {
			where = "Reported by " + strings.Join(c.nodes, ", ")
		}
		f.add(level, s, what, c.Since, c.Summary, where, note)
		f.found[len(f.found)-1].Routine = c.Transient
		f.found[len(f.found)-1].kind = c.Kind
		if c.Labels["cause"] == "alone" && c.Labels["peer"] == f.node {
			f.found[len(f.found)-1].kind = gatewayAlone
		}
		if href := ownPage(c.Condition); href != "" {
			f.found[len(f.found)-1].Href = href
		}
	}
}

// ownPage returns where the console shows a condition, if that is not in its area.
func ownPage(c alerts.Condition) string {
	switch c.Kind {
	case "anomaly":
		return "#/alerts/" + url.PathEscape(c.Labels["anomaly"])
	case "route_failing", "refusing", "certificate_expiring", "certificate_invalid":
		return "#/routes"
	case "shortage", "permits_unshared", "bandwidth_unshared", "load_unreported":
		return overloadPage
	case "usage_gap":
		return "#/usage"
	case "plan_missing", "plan_limit_idle":
		return "#/customers?plan=" + url.QueryEscape(c.Labels["plan"])
	}
	return ""
}

// describe returns a condition's title. Pools and quotas have none, because judgePool and judgeLimits cover them.
func describe(c alerts.Condition) (s subject, what string) {
	named := func(prefix, name string) subject { return subject{"fleet", "", prefix, name} }
	switch l := c.Labels; c.Kind {
	case "control_store":
		return named("", "The control store"), "is failing"
	case "shortage":
		return subject{"pools", "", "Gateway ", l["peer"]}, "is short of " + l["resource"]
	case "redis_down":
		return named("", "Redis"), "is unavailable or failing"
	case "route_failing":
		if l["route"] == "" { // Only refusals count against a listener, and they may be the application's.
			return subject{"pools", "", "Clients of listener ", l["listener"]}, "are being rejected"
		}
		return routeOrListener(l), "is failing"
	case "refusing":
		return routeOrListener(l), "is refusing its clients"
	case "discovery_failing":
		return subject{"pools", l["pool"], "Pool ", l["pool"]}, "can't look up its endpoints"
	case "jwks_failing":
		return named("", "jwt."+l["source"]), "is not providing signing keys"
	case "auth_failing":
		return named("Authentication with ", l["source"]), "is failing"
	case "counts_lost":
		if l["store"] != "" {
			return named("", "A restart"), "caused usage counters to be lost"
		}
		return named("", "Redis"), "has lost the counters for strict policies"
	case "secret_stale":
		return named("Secret ", l["secret"]), "could not be renewed"
	case "sink_failing":
		if l["sink"] == sink.UsageStore {
			return named("", "The usage store"), "is failing"
		}
		return named("Sink ", l["sink"]), "is failing"
	case "events_set_aside":
		if l["cause"] == "retrying" {
			return named("Sink ", l["sink"]), "has events that keep failing"
		}
		return named("Sink ", l["sink"]), "has events set aside"
	case "plan_missing":
		return subject{"limits", l["plan"], "Plan ", l["plan"]}, "is missing from the configuration file, so its customers get 403"
	case "plan_limit_idle":
		return subject{"limits", l["plan"], "Plan ", l["plan"]}, "refers to policy " + l["policy"] + ", which does not exist"
	case "blocks_inactive":
		if l["peer"] != "" {
			return subject{"limits", "", "Gateway ", l["peer"]}, "runs an older version, which ignores blocks"
		}
		return subject{"limits", "", "A block", ""}, "has no effect; run weir blocks for details"
	case "settle_failing":
		return subject{"limits", l["policy"], "Policy ", l["policy"]}, "cannot settle costs and is charging the estimate"
	case "rls_failing":
		if l["domain"] != "" {
			return subject{"limits", "", "Envoy domain ", l["domain"]}, "is unknown, so its requests are not limited"
		}
		return subject{"limits", "", "Envoy's rate limit service", ""}, "is failing"
	case "counts_crowded":
		if l["cause"] == "nearly_full" {
			return subject{"limits", l["policy"], "Policy ", l["policy"]}, "is running out of memory"
		}
		return subject{"limits", l["policy"], "Policy ", l["policy"]}, "is out of memory for new keys"
	case "counts_unsaved":
		if l["store"] != "" {
			return named("", "PostgreSQL"), "has no up-to-date copy of the usage counters"
		}
		return named("", "quota.db"), "cannot be written"
	case "counts_unshared":
		if l["cause"] == "alone" {
			return named("Gateway ", l["peer"]), "cannot reach any other gateway"
		}
		if l["cause"] == "late" {
			return named("Gateway ", l["peer"]), "is getting late responses about shared limits"
		}
		return named("Gateway ", l["peer"]), "is not sharing limits"
	case "permits_unshared":
		return permitsSubject, permitsUnshared
	case "bandwidth_unshared":
		return subject{area: "pools", name: "Bandwidth"}, "is not shared by all gateways"
	case "load_unreported":
		return subject{area: "pools", name: "Endpoints in pool " + l["pool"]}, "are not reporting their load"
	case "usage_gap":
		return named("Usage data from ", l["peer"]), "is incomplete"
	case "journal":
		return named("The ", l["journal"]), "journal needs attention"
	case "certificate_expiring":
		return named("Certificate ", l["certificate"]), "expires soon"
	case "certificate_invalid":
		return named("Certificate ", l["certificate"]), "is missing or has expired"
	case "anomaly":
		return subject{"limits", l["policy"], "Traffic for ", cmp.Or(l["tenant"], l["route"], l["policy"], l["pool"], "the fleet")}, "is unusual"
	}
	return s, ""
}

func routeOrListener(l alerts.Labels) subject {
	if l["route"] == "" {
		return subject{"pools", "", "Listener ", l["listener"]}
	}
	return subject{"pools", "", "Route ", l["route"]}
}

// judgeProxies adds the most refused key that seems to be a load balancer.
func (f *facts) judgeProxies() {
	if i := slices.IndexFunc(f.keys, func(k Key) bool { return k.UntrustedProxy && k.Severity != Well }); i >= 0 {
		k := &f.keys[i]
		f.add(Notable, aboutKey(k), "looks like a proxy, so its clients share one limit", k.LimitedSince, k.Advice, "The policy is "+k.Policy)
	}
}

// judgeLimits adds the most refused key, the most urgent quota, and the policy that refuses most without a known key.
func (f *facts) judgeLimits() {
	var over, quotas []*Key
	explained := map[string]bool{}
	for i := range f.keys {
		k := &f.keys[i]
		if k.WrongCredentials || k.UntrustedProxy { // These have their own notices.
			explained[k.Policy] = true
			continue
		}
		if k.Limit == 0 && k.PerSecond == 0 { // The operator has shut the key out, as at the end of a trial.
			explained[k.Policy] = true
			continue
		}
		if k.Severity == Well {
			explained[k.Policy] = explained[k.Policy] || k.Algorithm == "quota" // its refusals are past once a key has units again
			continue
		}
		if explained[k.Policy] = true; k.Algorithm == "quota" {
			quotas = append(quotas, k)
		} else {
			over = append(over, k)
		}
	}
	if len(over) > 0 {
		k := over[0]
		f.add(Notable, aboutKey(k), "is over its limit: "+number(k.Rate1m.Refused)+"/s limited", k.LimitedSince, k.Advice, "The policy is "+k.Policy,
			count(len(over)-1, "more key is limited", "more keys are limited"))
		f.found[len(f.found)-1].Routine = true
	}
	f.judgeQuotas(quotas)
	rest := slices.DeleteFunc(f.policies, func(p policyRate) bool { return !p.Refuses || p.rate.Refused == 0 || explained[p.Policy] })
	if len(rest) > 0 {
		p := slices.MaxFunc(rest, func(a, b policyRate) int { return cmp.Compare(a.rate.Refused, b.rate.Refused) })
		f.add(Notable, subject{"limits", p.Policy, "Policy ", p.Policy}, "is limiting "+number(p.rate.Refused)+" requests per second", time.Time{},
			count(len(rest)-1, "more policy is limiting requests", "more policies are limiting requests"))
		f.found[len(f.found)-1].Routine = true
	}
}
