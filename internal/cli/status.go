package cli

import (
	"context"
	cryptotls "crypto/tls"
	"errors"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/monitor/overview"
	"weir/internal/remote/outbound"
)

const redisDown = "redis is down, so the affected strict limits follow their on_outage setting: "

// statusReport is what weir status finds out.
type statusReport struct {
	Ready    bool           `json:"ready"`
	Error    string         `json:"error,omitempty"`
	Note     string         `json:"note,omitempty"` // why only readiness is known
	Pools    []pool.View    `json:"pools,omitzero"`
	Redis    *api.RedisView `json:"redis,omitempty"`
	Sinks    []api.SinkView `json:"sinks,omitempty"`
	Warnings []string       `json:"warnings"` // this gateway's, about its control store, sinks and Redis; only for --json

	Level    *int               `json:"level,omitempty"` // nil if only readiness is known
	Headline string             `json:"headline,omitempty"`
	Problems []overview.Problem `json:"problems,omitzero"`
	grouped  []overview.Problem // Problems for people, or nil
	node     string             // name of the gateway that was asked

	Tenants map[string][]pool.TenantView `json:"tenants,omitempty"` // the fleet's heaviest, by pool
	Routes  []waits                      `json:"routes,omitempty"`  // those with recent requests
}

func statusCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	var failOn string
	c := &cobra.Command{
		Use: "status", Short: "Show a running gateway's health", Args: args(cobra.NoArgs),
		Long: `Show whether a running gateway is ready, what is wrong, and the state of its pools, sinks, Redis and the control store.
It also shows whether each pool is being limited and why, the permits that the gateways share,
and the tenants that use the most capacity in each pool.
For the slowest routes and pools, it shows how long the fleet's clients wait, and where that time goes on average.
The endpoints' numbers are this gateway's.
Exits 0 if the gateway is ready, otherwise 1. With --fail-on, it also exits 1 if something is wrong.
If admin.tokens is set, everything except readiness requires a token.`,
		Example: "  weir status\n  weir status --json\n  weir status --fail-on problem",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, ok := failLevels[failOn]; !ok && failOn != "" {
				return usageError{errors.New("--fail-on must be problem or notice")}
			}
			report := statusReport{Warnings: []string{}}
			err := report.fetch(cmd.Context(), &gw)
			if err != nil {
				report.Error = err.Error()
			}
			if asJSON {
				err = errors.Join(err, writeJSON(cmd.OutOrStdout(), report))
			} else if err == nil {
				err = report.print(cmd.OutOrStdout())
			}
			if err != nil || failOn == "" {
				return err
			}
			return report.check(failLevels[failOn])
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.Flags().StringVar(&failOn, "fail-on", "", "also exit 1 at this `level`: problem (somebody must act now) or notice (anything that is not routine)")
	return c
}

// failLevels are the values of --fail-on.
var failLevels = map[string]int{"notice": overview.Notable, "problem": overview.Serious}

// check returns an error if the status has reached a level, or is unknown.
func (r *statusReport) check(level int) error {
	if r.Level == nil {
		return errors.New("--fail-on requires the full status, but only readiness is available: " + r.Note)
	}
	if *r.Level >= level {
		return errors.New(r.Headline)
	}
	return nil
}

// fetch fills in as much as the gateway tells this caller.
func (r *statusReport) fetch(ctx context.Context, gw *apiFlags) error {
	if err := r.fetchReadiness(ctx, gw); err != nil || r.Note != "" {
		return err
	}
	pools, err := call(ctx, gw, api.ListPools, api.PoolsQuery{})
	if api.HasStatus(err, http.StatusUnauthorized) && gw.client.Token == "" {
		r.Note = "pool and Redis status requires a token: pass --token or set WEIR_TOKEN"
		return nil
	}
	if err != nil {
		return err
	}
	r.Pools = pools

	status, err := call(ctx, gw, api.GetStatus, api.None{})
	if err != nil {
		return err
	}
	r.node = status.Node
	r.Level = &status.Level
	r.Headline = status.Headline
	r.Problems = status.Problems
	r.grouped = status.Grouped
	r.Tenants = status.Tenants

	routes, err := call(ctx, gw, api.ListRoutes, api.None{})
	if err != nil {
		return err
	}
	for _, route := range routes {
		if route.Recent != nil {
			r.Routes = append(r.Routes, waits{route.Name, route.Recent})
		}
	}

	store, err := call(ctx, gw, api.GetControl, api.ControlQuery{Local: true})
	if err != nil {
		return err
	}
	r.Warnings = append(r.Warnings, store.Warnings...)

	sinks, err := call(ctx, gw, api.GetSinks, api.None{})
	if err != nil {
		return err
	}
	r.Sinks = sinks.Sinks
	r.Warnings = append(r.Warnings, sinks.Warnings...)

	redis, err := call(ctx, gw, api.GetRedis, api.None{})
	if err != nil || !redis.Enabled {
		return err
	}
	r.Redis = &redis
	if !redis.Up {
		r.Warnings = append(r.Warnings, redisDown+redis.Error)
	}
	r.Warnings = append(r.Warnings, redis.EvictionWarnings()...)
	return nil
}

// fetchReadiness sets Ready, and Note if the connection is not fit for a token.
func (r *statusReport) fetchReadiness(ctx context.Context, gw *apiFlags) error {
	reply, err := send(ctx, gw, api.Ready, api.None{})
	refusal, refused := errors.AsType[*api.StatusError](err)
	needsTLS := refused && refusal.WantsTLS || errors.As(err, new(*cryptotls.CertificateVerificationError))
	if needsTLS && gw.tls == (outbound.TLSOptions{}) {
		// A health check knows neither that the admin address speaks TLS nor the name in its certificate.
		// On loopback, ask again without verifying. That request carries no token.
		if u, bad := url.Parse(gw.client.URL()); bad == nil && isLoopback(u.Hostname()) {
			u.Scheme = "https"
			unverified := &api.Client{Address: u.String(), HTTP: singleUseClient(&cryptotls.Config{InsecureSkipVerify: true})}
			reply, err = api.Ready.Send(ctx, unverified, api.None{})
			r.Note = "pool and Redis status requires a verified connection: use --admin " +
				"https://NAME:PORT with a name in the certificate, and --cacert for a private CA"
		}
	}
	if err != nil {
		return err
	}
	if reply.Value != "ready\n" {
		return gw.client.Foreign(reply.Status, api.Ready.Path())
	}
	r.Ready = true
	return nil
}
