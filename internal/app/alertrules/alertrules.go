// Package alertrules finds the conditions that hold at one gateway. Package alerts decides which of them become alerts, and
// docs/alerts.md lists the kinds.
package alertrules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/gateway"
	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/app/secretwatch"
	"weir/internal/base/mono"
	"weir/internal/base/printable"
	"weir/internal/config"
	"weir/internal/fleet"
	"weir/internal/monitor/alerts"
	"weir/internal/monitor/analytics"
	"weir/internal/monitor/analytics/outlook"
	"weir/internal/monitor/events"
	"weir/internal/monitor/overview"
	"weir/internal/telemetry"
	"weir/internal/telemetry/finding"
	"weir/internal/telemetry/sink"
	"weir/internal/usage/report"
	"weir/tls"
)

// acmeTimeout is how long a domain may wait for its first certificate without an alert.
const acmeTimeout = 10 * time.Minute

// lossShownFor is how long a loss of counts is reported. Nothing can bring them back.
const lossShownFor = 10 * time.Minute

// Sources are what the rules read. None may use the disk or the network.
type Sources struct {
	Conf         func() *config.Config
	Gateway      *gateway.Gateway
	Fleet        *fleet.Fleet
	Forecasts    *outlook.Outlook
	MissingPlan  func(plan string) string // describes the customers of a plan that the file lacks
	OverLimit    func() []overview.Key    // this gateway's keys that are over their limits
	Anomalies    func() []analytics.Anomaly
	ControlStore func() api.ControlGateway
	Secrets      func() []secretwatch.Problem
	Sinks        func() []telemetry.SinkStats
	HeldEvents   func() []events.Held
	IsReceiver   func(sink string) bool     // a failing alert receiver can't be told about itself
	Journals     map[string]func() []string // the warnings of each journal, by its name
	Counts       func() []alerts.Condition
	Drift        func() []alerts.Condition
	Exposures    func() []config.Exposure // the protections that recent reloads have removed
	KeptFiles    func() string            // description of the deleted or empty files that are still active, or ""
	LastReload   func() telemetry.ConfigInfo
	UsageGaps    func() []report.Gap
	Certificates func() (served []tls.CertInfo, ok bool)
	ACMEFailure  func(domain string) string
}

// Rules evaluates the rules. It is not safe for concurrent use.
type Rules struct {
	from   Sources
	queued map[string]uint64 // by pool: requests that had found no free concurrency permit, as of the last evaluation
	late   lateness
	unread map[string]time.Time // by gateway: since when it has been running while its usage can't be read
	found  []alerts.Condition

	lastPools *pool.Set // pools of the last evaluation
	lastAt    mono.Time // its time
}

// New returns the rules for a gateway.
func New(from Sources) *Rules { return &Rules{from: from} }

// Conditions returns the conditions that hold now.
func (r *Rules) Conditions() []alerts.Condition {
	conf := r.from.Conf()
	r.found = nil
	r.pools(conf.Alerts.After)
	r.routes(r.from.Gateway.Diagnoses(), conf.Alerts.After)
	r.tokenKeys(conf.Alerts.After)
	r.authSources(conf.Alerts.After)
	r.redis(conf)
	r.controlStore(conf, r.from.Fleet.Lost())
	r.stores(conf.Alerts.After)
	r.settles(conf.Alerts.After)
	r.envoyCalls(conf.Alerts.After)
	r.plans(conf.Alerts.After)
	r.blocks(conf.Alerts.After)
	r.counts(conf)
	r.sharing(conf, r.from.Fleet.Unshared())
	r.outdatedGateways(conf.Alerts.After)
	r.gaps(conf.Alerts.After, r.from.Fleet.Lost(), r.from.Fleet.Running(), time.Now())
	r.certificates(conf)
	r.quotas(r.from.Forecasts.AtRisk(), conf)
	r.exceededLimits(conf, time.Now())
	r.analytics()
	r.reloads(conf.Node.Name, conf.Alerts.After)
	return append(r.found, r.from.Drift()...)
}

// Outages returns the conditions of Redis, the stores and the sinks, so that the status has them before the next poll.
// It leaves the rules' state alone, and is safe for concurrent use.
func (r *Rules) Outages() []alerts.Condition {
	conf := r.from.Conf()
	fresh := New(r.from)
	fresh.redis(conf)
	fresh.controlStore(conf, r.from.Fleet.Lost())
	fresh.stores(conf.Alerts.After)
	fresh.gaps(conf.Alerts.After, r.from.Fleet.Lost(), r.from.Fleet.Running(), time.Now())
	return fresh.found
}

// add records a condition that alerts once it has held for after. The result is valid until the next call.
func (r *Rules) add(kind *finding.Kind, after time.Duration, labels alerts.Labels, format string, args ...any) *alerts.Condition {
	r.found = append(r.found, alerts.Condition{
		Kind:     kind.Name,
		Severity: kind.AlertSeverity(),
		After:    after,
		Labels:   kind.Label(labels),
		Summary:  fmt.Sprintf(format, args...),
	})
	return &r.found[len(r.found)-1]
}

func (r *Rules) pools(after time.Duration) {
	pools := r.from.Gateway.Snapshot().Pools
	for _, p := range pools.Troubled() {
		for _, e := range p.Endpoints {
			if e.State != "draining" && e.BreakerState != "closed" {
				r.add(finding.BreakerOpen, 0, alerts.Labels{"pool": p.Name, "endpoint": e.Address},
					"pool %s: the circuit breaker for %s has opened and not yet closed", p.Name, e.Address)
			}
		}
		for _, l := range p.Lookups {
			if l.Stale {
				r.add(finding.DiscoveryFailing, after, alerts.Labels{"pool": p.Name, "source": l.Source},
					"pool %s is using its last known endpoints because the lookup of %s failed: %s", p.Name, l.Source, l.Problem)
			}
		}
		r.downPool(&p, after, mono.Now())
	}
	queues := r.usedQueues(pools)
	r.fullPools(queues, after)
	r.unsharedPermits(queues, after)
	r.unreportedLoad(r.from.Gateway.Pools.Load.View().Unreported, after)
	r.unsharedBandwidth(r.from.Gateway.Snapshot().Shaping.Views(), r.from.Fleet.Peers(), after)
}

func (r *Rules) tokenKeys(after time.Duration) {
	verifier := r.from.Gateway.Snapshot().Rules.Tokens
	if verifier == nil {
		return
	}
	stats := verifier.Stats()
	outcome := "the previous keys remain in use, and tokens signed with a new key are refused"
	if stats.Keys == 0 {
		outcome = "tokens cannot be verified"
	}
	for _, source := range [][2]string{{"jwks_file", stats.FileError}, {"jwks_url", stats.URLError}} {
		if key, failure := source[0], source[1]; failure != "" {
			c := r.add(finding.JWKSFailing, after, alerts.Labels{"source": key},
				"cannot load keys from jwt.%s, so %s: %s", key, outcome, failure)
			if stats.Keys == 0 {
				c.Severity = alerts.Critical
			}
		}
	}
}

func (r *Rules) authSources(after time.Duration) {
	kinds := map[string]string{"issuer": "the token issuer", "htpasswd": "the password file", "forward": "the forward-auth service"}
	for _, s := range r.from.Gateway.Snapshot().Auth.Sources() {
		if s.Error == "" {
			continue
		}
		c := r.add(finding.AuthFailing, after, alerts.Labels{"source": s.Name},
			"%s because of an error in %s %s: %s", s.Outcome, kinds[s.Kind], s.Name, s.Error)
		if s.Refuses {
			c.Severity = alerts.Critical
		}
	}
}

func (r *Rules) redis(conf *config.Config) {
	stats, ok := r.from.Gateway.Policies.StoreStats()
	if ok && !stats.Up {
		r.add(finding.RedisDown, conf.Alerts.After, nil,
			"redis is down, so the affected strict limits follow their on_outage setting: %s", stats.Trouble)
	} else if stats.Failing != "" {
		r.add(finding.RedisDown, conf.Alerts.After, nil, "Calls to Redis keep failing, so their limits follow `on_outage`: %s", stats.Failing)
	}
	if time.Since(stats.Loss.Last) < lossShownFor {
		r.add(finding.RedisLostCounts, 0, nil,
			"Redis %s lost data (detected at %s), so strict quotas and windows no longer count some earlier usage: enable `appendonly` in the Redis configuration",
			stats.Loss.Address, stats.Loss.Last.UTC().Format("15:04:05 MST"))
	}
}

func (r *Rules) stores(after time.Duration) {
	for _, p := range r.from.Secrets() {
		r.add(finding.SecretStale, after, alerts.Labels{"secret": p.Key},
			"%s is still using its previous value: %s", p.Key, p.Cause)
	}
	for _, s := range r.from.Sinks() {
		if s.Error != "" && !r.from.IsReceiver(s.Name) {
			r.add(finding.SinkFailing, after, alerts.Labels{"sink": s.Name}, "%s is failing: %s", sink.Title(s.Name), s.Error)
		}
		if s.SetAside > 0 {
			r.add(finding.EventsSetAside, 0, alerts.Labels{"sink": s.Name},
				"sink %s refused events (%d set aside): list them with weir events set-aside, then resend or discard them",
				s.Name, s.SetAside)
		}
	}
	for _, held := range r.from.HeldEvents() {
		labels := alerts.Labels{"sink": held.Sink, "cause": "retrying"}
		if held.Removed {
			labels["cause"] = "removed"
		}
		r.add(finding.EventsSetAside, 0, labels, "%s", held.Text)
	}
	for name, journal := range r.from.Journals {
		if warnings := journal(); len(warnings) > 0 {
			r.add(finding.Journal, after, alerts.Labels{"journal": name}, "%s", strings.Join(warnings, "; "))
		}
	}
}

func (r *Rules) counts(conf *config.Config) {
	after := conf.Alerts.After
	now := mono.Now()
	policies := r.from.Gateway.Policies
	r.found = append(r.found, r.from.Counts()...)
	for _, name := range policies.Crowded(now) {
		r.add(finding.CountsCrowded, 0, alerts.Labels{"policy": name},
			"policy %s is out of memory for new keys, so they share counters and may be limited early: raise node.limiter_memory to %v",
			name, 2*conf.Budgets().Limiter)
	}
	for _, name := range policies.NearlyFull(now) {
		r.add(finding.CountsNearlyFull, after, alerts.Labels{"policy": name},
			"policy %s is running out of memory, after which new keys may be limited early: raise node.limiter_memory to %v",
			name, 2*conf.Budgets().Limiter)
	}
	if why := policies.Quotas.Trouble(now); why != "" {
		r.add(finding.CountsUnsaved, after, nil,
			"quota.db cannot be written, so a restart may lose quota usage: %s", why)
	}
}

func (r *Rules) settles(after time.Duration) {
	now := mono.Now()
	for _, u := range r.from.Gateway.Policies.Unsettled(now) {
		// The condition outlasts the last failure. That time must not count, or a single failure would begin an alert.
		if u.Route != "" {
			r.add(finding.TokensEstimated, after+now.Sub(u.Last), alerts.Labels{"route": u.Route},
				"estimated tokens were recorded for %d of the recent requests on route %s, most recently because %s: "+
					"make the endpoint report its usage", u.Requests, u.Route, u.Cause)
			continue
		}
		r.add(finding.SettleFailing, after+now.Sub(u.Last), alerts.Labels{"policy": u.Policy},
			"the `settle` expression of policy %s failed for %d of the recent requests, most recently because %s: "+
				"make the endpoint report the cost, or handle this case in the expression",
			u.Policy, u.Requests, u.Cause)
	}
}

func (r *Rules) envoyCalls(after time.Duration) {
	now := mono.Now()
	for _, t := range r.from.Gateway.UnlimitedCalls(now) {
		lasting := after + now.Sub(t.Last) // as for settles
		if t.Domain != "" {
			r.add(finding.RLSDomainUnknown, lasting, alerts.Labels{"domain": t.Domain},
				"weir could not limit %s from Envoy because the domain %q is not configured under `rls`: "+
					"add the domain, or fix Envoy's filter", printable.Count(t.Calls, "call"), t.Domain)
		} else {
			r.add(finding.RLSFailing, lasting, nil,
				"%s from Envoy failed, and by default Envoy allows those requests. Last error: %s", printable.Count(t.Calls, "call"), t.Cause)
		}
	}
}

func (r *Rules) certificates(conf *config.Config) {
	served, ok := r.from.Certificates()
	if !ok {
		return
	}
	for _, c := range served {
		name := c.File
		notice := conf.Alerts.Certificate
		cause := ""
		if c.Source == "acme" { // renewal begins with a third of the lifetime left
			name = c.Names[0]
			notice = min(notice, c.Lifetime/6)
			if failure := r.from.ACMEFailure(name); failure != "" {
				cause = "; " + failure
			}
		}
		labels := alerts.Labels{"certificate": name}
		end := c.NotAfter.UTC().Format("2 January 2006 at 15:04 MST")
		if time.Until(c.NotAfter) < notice {
			r.add(finding.CertificateExpiring, 0, labels, "certificate %s expires on %s%s", name, end, cause)
		}
		if time.Until(c.NotAfter) < 0 {
			r.found[len(r.found)-1].Faint = true // "resolved" would mislead
			r.add(finding.CertificateInvalid, 0, labels, "certificate %s expired on %s%s", name, end, cause)
		}
	}
	for _, domain := range conf.TLS.ACME.Domains {
		has := func(c tls.CertInfo) bool { return c.Source == "acme" && strings.EqualFold(c.Names[0], domain) }
		if conf.TLS.ACME.Enabled && !slices.ContainsFunc(served, has) {
			r.add(finding.CertificateInvalid, acmeTimeout, alerts.Labels{"certificate": domain},
				"ACME has not issued a certificate for %s: %s", domain, cmp.Or(r.from.ACMEFailure(domain), "the first order is in progress"))
		}
	}
}

func (r *Rules) analytics() {
	for _, x := range r.from.Anomalies() {
		r.add(finding.Anomaly, 0, alerts.Labels{"anomaly": x.ID, "tenant": x.Tenant, "route": x.Route, "policy": x.Policy, "pool": x.Pool},
			"%s", x.Summary)
	}
}
