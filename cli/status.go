package cli

import (
	"cmp"
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"weir/app"
	"weir/gateway/pool"
	"weir/overview"
)

// statusReport is what weir status finds out.
type statusReport struct {
	Ready    bool           `json:"ready"`
	Error    string         `json:"error,omitempty"`
	Note     string         `json:"note,omitempty"` // why only readiness is known
	Pools    []pool.View    `json:"pools,omitzero"`
	Redis    *app.RedisView `json:"redis,omitempty"`
	Sinks    []app.SinkView `json:"sinks,omitempty"`
	Warnings []string       `json:"warnings"`

	Headline string             `json:"headline,omitempty"`
	Problems []overview.Problem `json:"problems,omitzero"`
}

func statusCommand() *cobra.Command {
	var api apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "status", Short: "Show a running gateway's health", Args: args(cobra.NoArgs),
		Long: `Show whether a running gateway is ready, what is wrong, and the state of its pools, sinks, Redis and the control store.
Exits 0 if it is ready, else 1. Readiness needs no token; the rest does if the gateway has admin.tokens.`,
		Example: "  weir status --admin http://127.0.0.1:8080\n  weir status --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			report := statusReport{Warnings: []string{}}
			err := report.fetch(cmd.Context(), &api)
			if err != nil {
				report.Error = err.Error()
			}
			if asJSON {
				return errors.Join(err, writeJSON(cmd.OutOrStdout(), report))
			}
			if err != nil {
				return err
			}
			return report.print(cmd.OutOrStdout())
		},
	}
	api.add(c)
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

// fetch fills in as much as the gateway tells this caller.
func (r *statusReport) fetch(ctx context.Context, api *apiFlags) error {
	a, err := api.send(ctx, http.MethodGet, "/readyz", nil, nil)
	var unverified *cryptotls.CertificateVerificationError
	if errors.As(err, &unverified) || err == nil && a.wantsTLS() {
		// A health check knows neither that the admin address speaks TLS nor the name in its certificate.
		// On loopback, ask again without verifying. That request carries no token.
		if u, bad := url.Parse(api.admin); bad == nil && isLoopback(u.Hostname()) {
			u.Scheme = "https"
			a, err = (&apiFlags{admin: u.String(), unverified: true}).send(ctx, http.MethodGet, "/readyz", nil, nil)
			r.Note = "pools and Redis need a verified connection: use --admin https://NAME:PORT with a name in the certificate, and SSL_CERT_FILE for a private CA"
		}
	}
	switch {
	case err != nil:
		return err
	case a.status != http.StatusOK:
		return a.problem()
	case string(a.body) != "ready\n":
		return a.foreign()
	}
	if r.Ready = true; r.Note != "" {
		return nil
	}

	switch a, err = api.send(ctx, http.MethodGet, "/api/v1/pools", nil, nil); {
	case err != nil:
		return err
	case a.status == http.StatusUnauthorized && a.anonymous:
		r.Note = "pools and Redis need a token: pass --token or set WEIR_TOKEN"
		return nil
	case a.status != http.StatusOK:
		return a.problem()
	}
	if err := a.decode(&r.Pools); err != nil {
		return err
	}

	var status overview.Status
	if err := fetchOptional(ctx, api, "/api/v1/status", &status); err != nil {
		return err
	}
	r.Headline, r.Problems = status.Headline, status.Problems

	var store app.ControlView
	if err := fetchOptional(ctx, api, controlPath+"?local=true", &store); err != nil {
		return err
	}
	r.Warnings = append(r.Warnings, store.Warnings...)

	var sinks app.SinksView
	if err := fetchOptional(ctx, api, "/api/v1/sinks", &sinks); err != nil {
		return err
	}
	r.Sinks, r.Warnings = sinks.Sinks, append(r.Warnings, sinks.Warnings...)

	var redis app.RedisView
	if err := fetchOptional(ctx, api, "/api/v1/redis", &redis); err != nil || !redis.Enabled {
		return err
	}
	r.Redis = &redis
	if !redis.Up {
		r.Warnings = append(r.Warnings, "redis is down, so the strict limits that it cannot serve follow on_outage: "+redis.Error)
	}
	for _, s := range redis.Servers {
		switch {
		case s.Eviction == "" && s.Up:
			r.Warnings = append(r.Warnings, fmt.Sprintf("redis %s does not report its maxmemory-policy in INFO: make sure it is noeviction", s.Address))
		case s.Eviction != "" && s.Eviction != "noeviction":
			r.Warnings = append(r.Warnings, fmt.Sprintf("redis %s has maxmemory-policy %s, and an evicted key resets its limit: set maxmemory-policy noeviction", s.Address, s.Eviction))
		}
	}
	return nil
}

// fetchOptional leaves out unchanged if an older gateway lacks the path.
func fetchOptional(ctx context.Context, api *apiFlags, path string, out any) error {
	a, err := api.send(ctx, http.MethodGet, path, nil, nil)
	switch {
	case err != nil, a.status == http.StatusNotFound:
		return err
	case a.status != http.StatusOK:
		return a.problem()
	}
	return a.decode(out)
}

func (r *statusReport) print(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "ready")
	fmt.Fprintln(w, cmp.Or(r.Note, "POOL\tENDPOINT\tSTATE\tBREAKER\tIN FLIGHT\tTUNNELS\tREQUESTS\tFAILURES"))
	for _, p := range r.Pools {
		for _, e := range p.Endpoints {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%d\t%d\t%d\n", p.Name, e.Name, e.State, e.Breaker, e.InFlight, e.Tunnels, e.Requests, e.Failures)
		}
	}
	if r.Redis != nil && r.Redis.Up {
		fmt.Fprintf(w, "redis is up (%s)\n", r.Redis.Mode)
	}
	for _, s := range r.Sinks {
		last := "none yet"
		if !s.LastSuccess.IsZero() {
			last = s.LastSuccess.Format(time.RFC3339)
		}
		fmt.Fprintf(w, "sink %s: lag %.0fs, %d pending, %d dropped, last success %s\n", s.Name, s.LagSeconds, s.Pending, s.Dropped, last)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(w, "warning:", warning)
	}
	for _, p := range r.Problems {
		label, since := "notice:", ""
		if p.Level == overview.Serious {
			label = "problem:"
		}
		if !p.Since.IsZero() {
			since = " (since " + p.Since.Local().Format("2 Jan 15:04:05") + ")"
		}
		fmt.Fprintln(w, label, strings.TrimSpace(p.Text+since+". "+p.Why))
	}
	if len(r.Problems) == 0 && r.Headline != "" {
		fmt.Fprintln(w, r.Headline+".")
	}
	return w.Flush()
}
