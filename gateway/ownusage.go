package gateway

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"weir/gateway/policy"
	"weir/gateway/verdict"
	"weir/internal/usage/report"
)

// OwnUsage returns the usage of the payer with these dimension values. Its errors are those of [report.Callers.Report].
type OwnUsage func(payer map[string]string, params url.Values) (*report.Report, error)

// showUsage answers a route with usage: true. The caller sees its own usage, and what is left of its limits.
func (g *Gateway) showUsage(x *exchange) verdict.Verdict {
	r, by := &x.request, x.ownDimensions()
	if m := r.Method(); m != http.MethodGet && m != http.MethodHead {
		h := x.begin(http.StatusMethodNotAllowed)
		h.Add("Allow", "GET, HEAD")
		x.addRouteFields(h)
		return x.reply(h, nil)
	}
	payer := map[string]string{}
	for _, name := range by {
		value, ok := r.PayerValue(r.Rules.Index(name))
		if !ok {
			return verdict.Verdict{Reason: verdict.Unauthenticated, Detail: "the request has no " + name}
		}
		payer[name] = strings.Clone(value)
	}
	params, err := url.ParseQuery(strings.Clone(r.RawQuery))
	if err != nil {
		return verdict.Bad("the query is malformed")
	}
	used, err := g.ownUsage(payer, params)
	switch {
	case errors.As(err, new(report.Invalid)):
		return verdict.Bad(err.Error())
	case errors.Is(err, report.ErrBusy):
		return verdict.Verdict{Reason: verdict.Shed, Status: http.StatusTooManyRequests, Detail: err.Error(), Retry: report.Round}
	case err != nil: // its text is for operators
		x.relay.Failure = err.Error()
		return verdict.Verdict{Reason: verdict.NoStore, Detail: "the usage store is unavailable"}
	}
	body, _ := json.Marshal(struct { // strings and numbers always marshal
		*report.Report
		Limits []policy.Left `json:"limits"`
	}{used, x.snapshot.Policies.Left(r)})
	h := x.begin(http.StatusOK)
	h.Add("Content-Type", "application/json")
	h.Add("Cache-Control", "no-store")
	x.relay.AddFields(h)
	return x.reply(h, append(body, '\n'))
}

// ownDimensions returns the dimensions that select the caller's usage. A customer that has proven its name gets that of all
// its keys and plans. Any other dimension of usage.by may be the one that tells a caller from somebody else,
// unless it comes from the body and lists its values, as a model does.
func (x *exchange) ownDimensions() []string {
	const customer = "customer"
	r, conf := &x.request, x.snapshot.Conf
	isAccount := r.Caller.Customer != nil || conf.BillsPlans()
	if isAccount && slices.Contains(conf.Usage.By, customer) {
		if name, _ := r.PayerValue(r.Rules.Index(customer)); name != "" && name == r.Caller.Name {
			return slices.DeleteFunc(slices.Clone(conf.Usage.By), func(name string) bool {
				d := r.Rules.Index(name)
				_, given := r.PayerValue(d)
				leftOpen := !given && r.Caller.KeyID != "" // a key speaks for the whole customer, and a token may not
				return name != customer && (r.Rules.IsCallerDimension(d) || r.Rules.OnlyFromBody(d) || leftOpen)
			})
		}
	}
	ofCaller := slices.DeleteFunc(slices.Clone(conf.Usage.By), func(name string) bool {
		d := r.Rules.Index(name)
		return name != customer && r.Rules.OnlyFromBody(d) && r.Rules.Dimensions[d].Values() != nil
	})
	if len(ofCaller) > 0 {
		return ofCaller
	}
	return conf.Usage.By
}
