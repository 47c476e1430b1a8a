package app

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/alerts"
	"weir/config"
	"weir/internal/mono"
	"weir/tls"
)

const acmePatience = 10 * time.Minute // for a domain's first certificate

// lookout finds the conditions that hold at this gateway. It uses neither disk nor network.
type lookout struct {
	a      *app
	queued map[string]uint64 // by pool: requests that had found no free seat, as of the last poll
	found  []alerts.Condition
}

func (l *lookout) conditions() []alerts.Condition {
	conf := l.a.conf.Load()
	l.found = nil
	l.pools(conf.Alerts.After)
	l.stores(conf.Alerts.After)
	l.settles(conf.Alerts.After)
	l.counts(conf)
	l.certificates(conf)
	l.analytics()
	return l.found
}

func (l *lookout) add(kind, severity string, after time.Duration, labels alerts.Labels, format string, args ...any) {
	l.found = append(l.found, alerts.Condition{Kind: kind, Severity: severity, After: after, Labels: labels, Summary: fmt.Sprintf(format, args...)})
}

func (l *lookout) pools(after time.Duration) {
	pools := l.a.gw.Snapshot().Pools
	for _, p := range pools.Stats() {
		drained := 0
		for _, e := range p.Endpoints {
			if e.State == "draining" {
				drained++
			} else if e.BreakerState != "closed" {
				l.add("breaker_open", alerts.Warning, 0, alerts.Labels{"pool": p.Name, "endpoint": e.Address}, "pool %s: the breaker of %s is open", p.Name, e.Address)
			}
		}
		if p.Healthy == 0 && (drained == 0 || drained < len(p.Endpoints)) {
			l.add("pool_down", alerts.Critical, after, alerts.Labels{"pool": p.Name}, "pool %s has no healthy endpoint", p.Name)
		}
	}
	queued := map[string]uint64{}
	for _, g := range pools.GateStats() {
		queued[g.Pool] = g.Waited
		for _, bands := range g.Refused {
			for _, n := range bands {
				queued[g.Pool] += n
			}
		}
		if g.Limit > 0 && (g.InFlight >= g.Limit || queued[g.Pool] > l.queued[g.Pool]) {
			l.add("pool_full", alerts.Warning, after, alerts.Labels{"pool": g.Pool}, "pool %s is full: its concurrency limit is %d, with %d waiting", g.Pool, g.Limit, g.Waiting)
		}
	}
	l.queued = queued
}

func (l *lookout) stores(after time.Duration) {
	a := l.a
	if self := a.self(a.store.Status()); self.Error != "" || self.FileError != "" {
		l.add("control_store", alerts.Critical, after, nil, "%s", cmp.Or(self.Error, "control.db cannot be written: "+self.FileError))
	}
	if redis, ok := a.gw.Policies.StoreStats(); ok && !redis.Up {
		l.add("redis_down", alerts.Critical, after, nil, "Redis is unavailable: %s", redis.Trouble)
	}
	for _, p := range a.secrets.Problems() {
		l.add("secret_stale", alerts.Warning, after, alerts.Labels{"secret": p.Key}, "%s keeps its previous value: %s", p.Key, p.Cause)
	}
	for _, s := range a.sinkStats() {
		if s.Error != "" && !strings.HasPrefix(s.Name, receiverSink) {
			l.add("sink_failing", alerts.Warning, after, alerts.Labels{"sink": s.Name}, "sink %s is failing: %s", s.Name, s.Error)
		}
	}
	for name, warnings := range map[string][]string{"usage": a.usage.JournalWarnings(), "events": a.events.Warnings()} {
		if len(warnings) > 0 {
			l.add("journal", alerts.Critical, after, alerts.Labels{"journal": name}, "%s", strings.Join(warnings, "; "))
		}
	}
}

func (l *lookout) counts(conf *config.Config) {
	after := conf.Alerts.After
	now := mono.Now()
	policies := l.a.gw.Policies
	for _, name := range policies.Crowded(now) {
		l.add("counts_crowded", alerts.Critical, 0, alerts.Labels{"policy": name},
			"policy %s has no memory for new keys, so they share a count and are not exact: raise node.limiter_memory", name)
	}
	if why := policies.Quotas.Trouble(now); why != "" {
		l.add("counts_unsaved", alerts.Critical, after, nil, "quota.db cannot be written, so a restart may forget what is spent: %s", why)
	}
	if !slices.ContainsFunc(conf.Policies, func(p config.Policy) bool { return p.Counts() && p.Scope == "cluster" }) {
		return
	}
	unshared := l.a.fleet.Unshared()
	if unshared.Alone {
		l.add("counts_unshared", alerts.Warning, after, alerts.Labels{"peer": conf.Node.Name},
			"gateway %s has reached no address of cluster.join since its start, so it may lack what was spent: start the others, or check the list", conf.Node.Name)
	}
	for _, name := range unshared.Twins {
		l.add("counts_unshared", alerts.Critical, after, alerts.Labels{"peer": name},
			"two gateways are named %s and don't hear each other, so shared counts may be exceeded: give each its own node.name", name)
	}
	for _, name := range unshared.Silent {
		l.add("counts_unshared", alerts.Critical, after, alerts.Labels{"peer": name},
			"gateway %s does not answer calls about shared counts, so they may be exceeded: check that it runs, and the TCP port of its cluster.bind", name)
	}
	for _, name := range unshared.Older {
		l.add("counts_unshared", alerts.Warning, upgradeTakes, alerts.Labels{"peer": name},
			"gateway %s runs an older version of weir, so shared counts are not exact: upgrade it", name)
	}
}

// upgradeTakes is how long versions may be mixed without an alert.
const upgradeTakes = 30 * time.Minute

func (l *lookout) settles(after time.Duration) {
	now := mono.Now()
	for _, u := range l.a.gw.Policies.Unsettled(now) {
		// The condition outlasts the last failure. That time must not count, or a single failure would begin an alert.
		l.add("settle_failing", alerts.Warning, after+now.Sub(u.Last), alerts.Labels{"policy": u.Policy},
			"settle of policy %s failed for %d of the recent requests, last because %s: have the endpoint send the cost, or cover this case in settle",
			u.Policy, u.Requests, u.Cause)
	}
}

func (l *lookout) certificates(conf *config.Config) {
	store := l.a.listeners.store.Load()
	if store == nil {
		return
	}
	served := store.Certificates()
	for _, c := range served {
		name, notice := c.File, conf.Alerts.Certificate
		if c.Source == "acme" { // renewal begins with a third of the lifetime left
			name, notice = c.Names[0], min(notice, c.Lifetime/6)
		}
		labels, end := alerts.Labels{"certificate": name}, c.NotAfter.UTC().Format("2 January 2006 at 15:04 MST")
		if time.Until(c.NotAfter) < notice {
			l.add("certificate_expiring", alerts.Warning, 0, labels, "certificate %s expires on %s", name, end)
		}
		if time.Until(c.NotAfter) < 0 {
			l.found[len(l.found)-1].Faint = true // "resolved" would mislead
			l.add("certificate_invalid", alerts.Critical, 0, labels, "certificate %s expired on %s", name, end)
		}
	}
	for _, domain := range conf.TLS.ACME.Domains {
		has := func(c tls.CertInfo) bool { return c.Source == "acme" && strings.EqualFold(c.Names[0], domain) }
		if conf.TLS.ACME.Enabled && !slices.ContainsFunc(served, has) {
			l.add("certificate_invalid", alerts.Critical, acmePatience, alerts.Labels{"certificate": domain}, "ACME has issued no certificate for %s: see the log", domain)
		}
	}
}

func (l *lookout) analytics() {
	for _, q := range l.a.forecasts.AtRisk() {
		l.add("quota_running_out", alerts.Warning, 0, alerts.Labels{"policy": q.Policy, "key": q.Key, "gateway": q.Node}, "quota %s: %s", q.Policy, q.Summary)
	}
	for _, x := range l.a.analytics.Current() {
		l.add("anomaly", alerts.Warning, 0, alerts.Labels{"anomaly": x.ID, "tenant": x.Tenant, "route": x.Route, "policy": x.Policy, "pool": x.Pool}, "%s", x.Summary)
	}
}
