package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/base/printable"
)

// failingFrom is the share of errors from which an endpoint is listed early, as in the console.
const failingFrom = 0.05

func poolsCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "pools", Short: "List the servers of all pools, and drain them", Args: args(unknownCommand),
		Long: `List the endpoints of all pools, those in trouble first. The numbers are this gateway's, for the last minute.
For permits and queues, see weir backpressure.`,
		Example: "  weir pools\n  weir pools --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.ListPools, api.None{})
			if err != nil {
				return err
			}
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printPools(cmd.OutOrStdout(), reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.AddCommand(
		endpointCommand(api.DrainEndpoint, "%s in pool %s is draining: it finishes its requests, and gets no new ones", &cobra.Command{
			Use: "drain POOL [ENDPOINT]", Short: "Stop sending new requests to a server",
			Long: `Stop sending new requests to an endpoint, until weir pools ready. Gateways that share a control store all follow.
You can omit the endpoint if the pool has only one.`,
			Example: "  weir pools drain api --note maintenance",
		}),
		endpointCommand(api.ResumeEndpoint, "%s in pool %s is back in service", &cobra.Command{
			Use: "ready POOL [ENDPOINT]", Short: "Return a drained server to service", Example: "  weir pools ready api",
		}))
	return c
}

// endpointCommand makes c act on one endpoint. done is the format of its output, which gets the endpoint and the pool.
func endpointCommand(action api.Endpoint[api.PoolEndpoint, api.Drained], done string, c *cobra.Command) *cobra.Command {
	var gw apiFlags
	c.Args = args(cobra.RangeArgs(1, 2))
	c.RunE = func(cmd *cobra.Command, a []string) error {
		pools, err := call(cmd.Context(), &gw, api.ListPools, api.None{})
		if err != nil {
			return err
		}
		target, err := findEndpoint(pools, a[0], a[1:])
		if err != nil {
			return err
		}
		reply, err := send(cmd.Context(), &gw, action, target)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), done+"\n", target.Address, target.Pool)
		if warning := reply.Header.Get("Weir-Warning"); warning != "" {
			cmd.PrintErrln("warning:", warning)
		}
		if action.Pattern == api.DrainEndpoint.Pattern && isLastEndpoint(pools, target) {
			cmd.PrintErrf("warning: pool %s has no other healthy endpoint, so its requests will fail\n", target.Pool)
		}
		return nil
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

// findEndpoint checks a pool's name. Unless an address is given, the pool must have one endpoint.
func findEndpoint(pools []pool.View, name string, address []string) (api.PoolEndpoint, error) {
	i := slices.IndexFunc(pools, func(p pool.View) bool { return p.Name == name })
	switch {
	case i < 0:
		return api.PoolEndpoint{}, fmt.Errorf("there is no pool %q: weir pools lists them", name)
	case len(address) > 0:
		return api.PoolEndpoint{Pool: name, Address: address[0]}, nil
	case len(pools[i].Endpoints) != 1:
		has := printable.Count(len(pools[i].Endpoints), "endpoint")
		return api.PoolEndpoint{}, usageError{fmt.Errorf("pool %s has %s: add the address of one, as weir pools lists it", name, has)}
	}
	return api.PoolEndpoint{Pool: name, Address: pools[i].Endpoints[0].Name}, nil
}

// isLastEndpoint reports whether no other endpoint of the target's pool is healthy.
func isLastEndpoint(pools []pool.View, target api.PoolEndpoint) bool {
	isOther := func(e pool.EndpointView) bool {
		return cmp.Or(e.Verdict, e.State) == "healthy" && e.Name != target.Address && e.Address != target.Address
	}
	return !slices.ContainsFunc(pools, func(p pool.View) bool { return p.Name == target.Pool && slices.ContainsFunc(p.Endpoints, isOther) })
}

// server is an endpoint with its pool.
type server struct {
	pool string
	pool.EndpointView
}

// serversOf returns the endpoints of a pool. Those that share a name, as the pods of a Service do, go by their addresses.
func serversOf(p *pool.View) (all []server) {
	sharing := map[string]int{}
	for _, e := range p.Endpoints {
		sharing[e.Name]++
	}
	for _, e := range p.Endpoints {
		if sharing[e.Name] > 1 {
			e.Name = e.Address
		}
		all = append(all, server{p.Name, e})
	}
	return all
}

// errorShare returns the share of the last minute's attempts that failed. It is not known without any.
func (s *server) errorShare() (share float64, isKnown bool) {
	if s.Rate1m == nil || s.Rate1m.Requests == 0 {
		return 0, false
	}
	return min(1, s.Rate1m.Failures/s.Rate1m.Requests), true
}

// trouble ranks a server: one that is out, one that fails, one that is drained, and then the others.
func (s *server) trouble() int {
	share, _ := s.errorShare()
	switch {
	case s.State == "draining":
		return 1
	case s.Verdict != "healthy" || s.Breaker != "closed":
		return 3
	case share > failingFrom:
		return 2
	}
	return 0
}

func printPools(out io.Writer, pools []pool.View) error {
	if len(pools) == 0 {
		_, err := fmt.Fprintln(out, "This gateway has no pools.")
		return err
	}
	w := newTable(out, "POOL", "ENDPOINT", "STATE", "BREAKER", "REQUESTS/S", "ERRORS", "LATENCY", "IN FLIGHT", "REASON")
	var servers []server
	for i, p := range pools {
		servers = append(servers, serversOf(&pools[i])...)
		if len(p.Endpoints) == 0 {
			w.row(p.Name, "-", "-", "-", "-", "-", "-", "-", cmp.Or(p.LookupProblem(), "the pool has no endpoints"))
		}
	}
	slices.SortStableFunc(servers, func(a, b server) int { return b.trouble() - a.trouble() })
	for _, s := range servers {
		rate, errors := "-", "-"
		if s.Rate1m != nil {
			rate = decimal(s.Rate1m.Requests)
		}
		if share, isKnown := s.errorShare(); isKnown {
			errors = percentage(share)
		}
		breaker := strings.ReplaceAll(s.Breaker, "_", " ")
		w.row(s.pool, s.Name, s.Verdict, breaker, rate, errors, waitCell(s.EWMAms), s.InFlight, cmp.Or(s.Reason, "-"))
	}
	return w.flush()
}

// healthyEndpoints counts the endpoints by their verdicts, because the pool's own count includes those that are down.
func healthyEndpoints(p *pool.Explained) int {
	healthy := p.Healthy
	for _, e := range p.Endpoints {
		if e.State == "healthy" && cmp.Or(e.Verdict, e.State) != e.State {
			healthy--
		}
	}
	return healthy
}
