package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/cli/loadgen"
)

// gatewayLimits returns a function that asks a gateway which limits apply to a request.
func gatewayLimits(ctx context.Context, gw *apiFlags) (loadgen.LimitsFunc, error) {
	list, err := call(ctx, gw, api.Policies.List, api.ItemsQuery{})
	if err != nil {
		return nil, err
	}
	shapes := map[string]api.PolicyKeys{}
	for _, s := range list {
		shapes[s.Name] = s.PolicyKeys
	}
	return func(method, target string, header http.Header) ([]loadgen.Limit, error) {
		u, err := url.Parse(target)
		if err != nil {
			return nil, err
		}
		gateway := u.Host
		u.User, u.Host = nil, cmp.Or(header.Get("Host"), u.Host)
		header.Del("Host")
		request := api.ExplainRequest{Method: method, URL: u.String(), Headers: headerValues(header)}
		e, err := call(ctx, gw, api.Explain, api.ExplainCall{Body: request})
		if err != nil {
			return nil, err
		}
		var limits []loadgen.Limit
		for _, p := range e.Policies {
			if p.Applies && p.Mode == "enforce" && p.Action != "tag" {
				limits = append(limits, modelLimit(shapes[p.Policy], &p, e.Dimensions, gateway, header))
			}
		}
		return limits, nil
	}, nil
}

// modelLimit describes a policy to the load's model.
func modelLimit(s api.PolicyKeys, p *policy.Explained, dimensions map[string]string, gateway string, header http.Header) loadgen.Limit {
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
			value, l.Caveat = fmt.Sprint(header), "assumes that each client has its own "+name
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
	case s.Distinct != "" || s.Penalty != nil || s.ResetWhen != "":
		l.Caveat = "`distinct`, `penalty` and `reset_when` are not modeled"
	case s.Settle != "":
		l.Caveat = "assumes that the `settle` expression does not change any costs"
	}
	return l
}
