package gateway

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/balancer"
	"weir/internal/base/backoff"
	"weir/internal/base/credential"
	"weir/internal/telemetry/outcome"
)

// This file runs the judge of package outcome, and reports what it finds.

const slowStep = 30 * time.Second

// Diagnoses returns the listeners and routes whose clients aren't being served, each with the cause.
func (g *Gateway) Diagnoses() []outcome.Diagnosis { return g.judge.Diagnoses() }

// ImpatientRoutes returns the routes on which only one client keeps giving up.
func (g *Gateway) ImpatientRoutes() []string { return g.judge.ImpatientRoutes() }

// PathGroups returns the path groups that have had requests in the last 30 seconds.
func (g *Gateway) PathGroups() []outcome.GroupReport { return g.judge.Groups() }

// IsUntrustedProxy reports whether a policy's key has an address that seems to be a load balancer's.
func (g *Gateway) IsUntrustedProxy(key string) bool {
	return slices.ContainsFunc(g.judge.Proxies(), func(a netip.Addr) bool {
		if network, err := a.Prefix(64); err == nil { // As in the dimension ip.
			a = network.Addr()
		}
		if rules := g.Snapshot().Rules; rules.HidesClient {
			return strings.Contains(key, string(rules.AppendHash(nil, a.String())[:credential.ShortHash]))
		}
		return strings.Contains(":"+key+":", ":"+a.String()+":")
	})
}

func (g *Gateway) watchClients(ctx context.Context) {
	step, slow := backoff.Tick(outcome.StepLength), backoff.Tick(slowStep)
	for {
		select {
		case <-ctx.Done():
			return
		case <-slow:
			g.groups.Fade()
			g.judgeInheritance()
		case <-step:
			g.judgeClients()
		}
	}
}

func (g *Gateway) judgeClients() {
	s := g.Snapshot()
	if s == nil {
		return
	}
	stats := sync.OnceValue(s.Pools.Stats)
	// A pool that is down only by its failed requests also fails its routes, because receivers may list only route_failing.
	isDown := func(pool string) bool {
		return slices.ContainsFunc(stats(), func(p balancer.PoolStats) bool { return p.Name == pool && p.Healthy == 0 && p.IsDown() })
	}
	g.judge.Step(outcome.Context{Tolerated: float64(s.Conf.Alerts.FailedShare), ChangedAt: s.compiledAt, IsDown: isDown})
}
