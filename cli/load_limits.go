package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"weir/gateway/explain"
	"weir/gateway/policy"
	"weir/loadgen"
)

// policyShape is what a load's model needs to know about a policy beyond its explanation.
type policyShape struct {
	Name, Scope, Settle string
	Dimensions          []string
}

// gatewayLimits returns a function that asks a gateway which limits apply to a request.
func gatewayLimits(ctx context.Context, api *apiFlags) (loadgen.LimitsFunc, error) {
	var list []policyShape
	if err := api.call(ctx, http.MethodGet, "/api/v1/policies", nil, &list); err != nil {
		return nil, err
	}
	shapes := map[string]policyShape{}
	for _, s := range list {
		shapes[s.Name] = s
	}
	return func(method, target string, header http.Header) ([]loadgen.Limit, error) {
		u, err := url.Parse(target)
		if err != nil {
			return nil, err
		}
		gateway := u.Host
		u.User, u.Host = nil, cmp.Or(header.Get("Host"), u.Host)
		header.Del("Host")
		var e explain.Explanation
		if err := api.call(ctx, http.MethodPost, "/api/v1/explain", map[string]any{"method": method, "url": u.String(), "headers": header}, &e); err != nil {
			return nil, err
		}
		var limits []loadgen.Limit
		for _, p := range e.Policies {
			if p.Applies && p.Mode == "enforce" && p.Action != "tag" {
				limits = append(limits, shapes[p.Policy].limit(&p, e.Dimensions, gateway, header))
			}
		}
		return limits, nil
	}, nil
}

func (s policyShape) limit(p *policy.Explained, dimensions map[string]string, gateway string, header http.Header) loadgen.Limit {
	l := loadgen.Limit{
		Policy: p.Policy, Algorithm: p.Algorithm, Bucket: p.Override,
		Limit: float64(p.Limit), Burst: float64(p.Burst), Remaining: float64(p.Remaining), Cost: float64(p.Cost),
	}
	var err error
	if l.Window, err = time.ParseDuration(p.Window); err != nil && p.Window != "" {
		l.Algorithm = "quota" // a calendar period, which the model doesn't renew
	}
	if cmp.Or(s.Scope, "local") == "local" {
		l.Bucket += "\x00" + gateway
	}
	for _, name := range s.Dimensions {
		value := dimensions[name]
		if value == "[redacted]" {
			value, l.Caveat = fmt.Sprint(header), "assumes that each caller has its own "+name
		}
		l.Bucket += "\x00" + value
	}
	switch {
	case p.Algorithm == "concurrency":
		l.Caveat = "concurrency is not modeled"
	case p.Algorithm == "adaptive":
		l.Caveat = "assumes the configured limit"
	case p.Action == "queue":
		l.Caveat = "assumes that no request waits"
	case s.Settle != "":
		l.Caveat = "assumes that settle changes no cost"
	}
	return l
}
