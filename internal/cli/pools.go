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
)

// failingFrom is the share of errors from which an endpoint is listed early, as in the console.
const failingFrom = 0.05

func poolsCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "pools", Short: "List the servers of all pools, and drain them", Args: args(unknownCommand),
		Long: `List the endpoints of all pools, those in trouble first. The numbers are the totals of all gateways, and rates cover the last minute.
Where gateways disagree, the state is the worst of theirs, and the reason names them. In JSON, each endpoint has the totals under "fleet".
For permits and queues, see weir backpressure.`,
		Example: "  weir pools\n  weir pools --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.ListPools, api.PoolsQuery{All: !asJSON})
			if err != nil {
				return err
			}
			gw.warnOnce(describeMissing(reply.Value))
			if asJSON {
				return writeBody(cmd.OutOrStdout(), reply.Body)
			}
			return printPools(cmd.OutOrStdout(), reply.Value)
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	c.AddCommand(drainCommand(), readyCommand())
	return c
}

// describeMissing says which gateways the totals leave out, or returns "".
func describeMissing(pools []pool.View) string {
	if len(pools) == 0 {
		return ""
	}
	if pools[0].Gateways == 0 {
		return "these numbers are only this gateway's, because it runs an older version"
	}
	if len(pools[0].Missing) == 0 {
		return ""
	}
	return "these numbers are incomplete: " + pool.DescribeMissing(pools[0].Missing)
}

// server is an endpoint with its pool and the fleet's figures.
type server struct {
	pool, name string
	pool.FleetFigures
}

// serversOf returns the endpoints of a pool. Those that share a name, as the pods of a Service do, go by their addresses.
func serversOf(p *pool.View) (all []pool.EndpointView) {
	sharing := map[string]int{}
	for _, e := range p.Endpoints {
		sharing[e.Name]++
	}
	for _, e := range p.Endpoints {
		if sharing[e.Name] > 1 {
			e.Name = e.Address
		}
		all = append(all, e)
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
	case s.Verdict == "draining" || s.Verdict == pool.VerdictRemoved:
		return 1
	case s.Verdict != "healthy" || s.Breaker != "closed":
		return 3
	case share > failingFrom || s.Disagreement != "":
		return 2
	}
	return 0
}

func printPools(out io.Writer, pools []pool.View) error {
	if len(pools) == 0 {
		_, err := fmt.Fprintln(out, "This gateway has no pools.")
		return err
	}
	w := newTable(out, "POOL", "ENDPOINT", "STATE", "BREAKER", "REQUESTS/S", "ERRORS", "LATENCY", "IN FLIGHT", "STREAMS", "REASON")
	var servers []server
	for i, p := range pools {
		for _, e := range serversOf(&pools[i]) {
			figures := cmp.Or(e.Fleet, &pool.FleetFigures{Figures: e.Figures()})
			servers = append(servers, server{p.Name, e.Name, *figures})
		}
		if len(p.Endpoints) == 0 {
			w.row(p.Name, "-", "-", "-", "-", "-", "-", "-", "-", cmp.Or(p.LookupProblem(), "the pool has no endpoints"))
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
		w.row(s.pool, s.name, s.Verdict, breaker, rate, errors, waitCell(s.EWMAms), s.InFlight, s.Streams, s.reason())
	}
	if answered, missing := pools[0].Gateways, len(pools[0].Missing); missing > 0 {
		w.linef("\nTotals of %d of %d gateways.", answered, answered+missing)
	} else if answered > 1 {
		w.linef("\nTotals of all %d gateways.", answered)
	}
	return w.flush()
}

func (s *server) reason() string {
	switch {
	case s.Disagreement == "":
		return cmp.Or(s.Reason, "-")
	case s.Reason == "":
		return "gateways disagree: " + s.Disagreement
	}
	return "gateways disagree: " + s.Disagreement + " (" + s.Reason + ")"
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
