package penalties

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"weir/gateway/policy"
	"weir/internal/admin/api"
	"weir/internal/cluster/rpc"
	"weir/internal/config"
	"weir/internal/control/overlay"
	"weir/internal/fleet"
	"weir/limiter/penalty"
)

// listMethod returns a gateway's penalties with the scope local. It has the others' shared penalties too, but so has the caller.
var listMethod = rpc.JSONMethod[api.PenaltiesQuery, api.Penalties]("penalties.list")

// Routes implements component.Component.
func (c *Penalties) Routes() []api.Route {
	return []api.Route{
		api.Handle(api.ListPenalties, c.list),
		api.Handle(api.LiftPenalty, c.lift),
	}
}

// policyName returns the current name of a policy that a call names, or "" if the call names none.
func (c *Penalties) policyName(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	c.from.Config.LearnPolicies(name)
	policies := c.from.Config.Conf().Policies
	if i := slices.IndexFunc(policies, func(p config.Policy) bool { return p.AnswersTo(name) }); i >= 0 {
		return policies[i].Name, nil
	}
	return "", fmt.Errorf("%w: there is no policy %.60q; use GET /api/v1/policies to list them", api.ErrInvalid, name)
}

func (c *Penalties) list(call *api.Call, q api.PenaltiesQuery) (list api.Penalties, err error) {
	if q.Policy, err = c.policyName(q.Policy); err != nil {
		return list, err
	}
	list = c.known(q, false)
	isLocal := func(p config.Policy) bool { return p.Penalty != nil && p.Scope == "local" }
	if !slices.ContainsFunc(c.from.Config.Conf().Policies, isLocal) {
		return list, nil
	}

	ctx, cancel := context.WithTimeout(call.Context(), callTimeout)
	defer cancel()
	var unreachable []string
	for _, reply := range rpc.CallAll(ctx, c.from.Fleet, listMethod, q) {
		if reply.Err != nil && !errors.Is(reply.Err, fleet.ErrNoHandler) {
			unreachable = append(unreachable, reply.Node)
		}
		list.Penalties = append(list.Penalties, reply.Value.Penalties...)
		list.Total += reply.Value.Total
	}
	call.SetUnreachable(unreachable)
	list.Penalties = newest(list.Penalties, q.Limit.Int())
	return list, nil
}

func (c *Penalties) serveList(_ context.Context, q api.PenaltiesQuery) (api.Penalties, error) {
	return c.known(q, true), nil
}

// known returns the active penalties that this gateway knows.
func (c *Penalties) known(q api.PenaltiesQuery, onlyLocal bool) api.Penalties {
	at, search := now(), strings.ToLower(q.Search)
	networks := c.networksOf(search)
	found := []policy.Penalty{}
	for _, r := range c.table.Select(func(r *penalty.Record) bool { return r.IsActive(at) && (!onlyLocal || r.Scope == "local") }) {
		p, known := c.from.Gateway.Policies.PenaltyOf(&r)
		isInKey := func(text string) bool { return strings.Contains(strings.ToLower(p.Key), text) }
		isSelected := (q.Policy == "" || p.Policy == q.Policy) && (isInKey(search) || slices.ContainsFunc(networks, isInKey))
		if known && isSelected {
			found = append(found, p)
		}
	}
	return api.Penalties{Total: len(found), Penalties: newest(found, q.Limit.Int())}
}

// networksOf returns the values that the address dimensions have for an address, or nil for any other text.
func (c *Penalties) networksOf(text string) (networks []string) {
	rules := c.from.Gateway.Snapshot().Rules
	if _, err := netip.ParseAddr(text); err != nil {
		return nil
	}
	for i := range rules.Dimensions {
		if network, _ := rules.Canonical(i, text); network != "" && rules.Dimensions[i].IsAddress() {
			networks = append(networks, network)
		}
	}
	return networks
}

// newest sorts penalties, and returns the n newest.
func newest(all []policy.Penalty, n int) []policy.Penalty {
	slices.SortFunc(all, func(a, b policy.Penalty) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Policy, b.Policy))
	})
	return all[:min(len(all), n)]
}

func (c *Penalties) lift(call *api.Call, q api.LiftRequest) (done policy.KeyReset, err error) {
	if q.Policy, err = c.policyName(q.Policy); err != nil {
		return done, err
	}
	done, err = c.from.Reset(policy.Reset{Key: q.Key, Policy: q.Policy, OnlyPenalized: true})
	switch {
	case errors.Is(err, policy.ErrUnknown):
		return done, fmt.Errorf("%w: this key is not under a penalty; a key has a value for each dimension of its policy, so find it with weir penalties --search", api.ErrNotFound)
	case errors.Is(err, policy.ErrStoreDown):
		return done, fmt.Errorf("%w: the penalty was lifted, but %w; repeat the lift if the key is refused again", api.ErrUnavailable, err)
	case errors.Is(err, policy.ErrRenaming):
		return done, fmt.Errorf("%w: %w", api.ErrUnavailable, err)
	case err != nil:
		return done, err
	}
	call.Audit("key", done.Key) // A secret key appears as its hash.
	detail := done.Key
	if q.Policy != "" {
		call.Audit("policy", q.Policy)
		detail += " in policy " + q.Policy
	}
	c.from.Config.Record(call.Write, overlay.Change{Action: "lift penalty", Detail: detail}, nil)
	return done, nil
}
