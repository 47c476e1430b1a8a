package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"weir/gateway/pool"
	"weir/internal/admin/api"
	"weir/internal/base/printable"
)

// drainFlags are the flags of weir pools drain.
type drainFlags struct {
	gw           apiFlags
	wait         bool
	timeout      time.Duration
	closeStreams bool
	asJSON       bool
}

func drainCommand() *cobra.Command {
	var f drainFlags
	c := &cobra.Command{
		Use: "drain POOL [ENDPOINT]", Short: "Stop sending new requests to a server", Args: args(cobra.RangeArgs(1, 2)),
		Long: `Stop sending new requests to an endpoint, until weir pools ready. Gateways that share a control store all follow.
You can omit the endpoint if the pool has only one. Its requests finish, and its streams stay open unless you pass --close-streams.

With --wait, the command returns when no gateway has anything left on the server, through any pool. The drain stays if the wait fails.
Exit codes: 0 success; 1 failure; 2 invalid command line; 3 the server is still in use after --timeout;
4 the server is idle on the gateways that answered, but another gateway could not be asked.`,
		Example: "  weir pools drain api --note maintenance\n  weir pools drain api --wait --close-streams --timeout 2m",
		RunE: func(cmd *cobra.Command, a []string) error {
			if cmd.Flags().Changed("timeout") && !f.wait {
				return usageError{errors.New("--timeout needs --wait")}
			}
			if f.timeout <= 0 {
				return usageError{errors.New("--timeout must be longer than 0")}
			}
			return f.drain(cmd, a)
		},
	}
	f.gw.add(c)
	f.gw.addChange(c)
	jsonFlag(c, &f.asJSON)
	c.Flag("json").Usage = "print JSON; with --wait, what was left on each gateway at the end"
	c.Flags().BoolVar(&f.wait, "wait", false, "wait until no gateway has requests or streams left on the server")
	c.Flags().Var(durationFlag(&f.timeout, 5*time.Minute), "timeout", "how long --wait may take")
	c.Flags().BoolVar(&f.closeStreams, "close-streams", false, "end the server's WebSockets and other streams, so that their clients reconnect elsewhere")
	return c
}

func (f *drainFlags) drain(cmd *cobra.Command, a []string) error {
	pools, target, err := lookUpEndpoint(cmd.Context(), &f.gw, a)
	if err != nil {
		return err
	}
	request := api.DrainRequest{PoolEndpoint: target, CloseStreams: f.closeStreams}
	reply, err := send(cmd.Context(), &f.gw, api.DrainEndpoint, request)
	if err != nil {
		return err
	}
	closing := reply.Value.Closing
	if f.closeStreams && closing == nil {
		return errors.New("the server is drained, but this gateway is too old for --close-streams: upgrade it")
	}
	if !f.asJSON {
		fmt.Fprintf(cmd.OutOrStdout(), "%s in pool %s is draining: it finishes its requests, and gets no new ones\n", target.Address, target.Pool)
		if closing != nil {
			fmt.Fprintf(cmd.OutOrStdout(), "closing %s\n", printable.Count(closing.Streams, "stream"))
		}
	}
	if isLastEndpoint(pools, target) {
		cmd.PrintErrf("warning: pool %s has no other healthy endpoint, so its requests will fail\n", target.Pool)
	}
	if f.wait {
		return f.await(cmd, request, closing)
	}
	if f.asJSON {
		err = writeBody(cmd.OutOrStdout(), reply.Body)
	}
	if closing != nil && len(closing.Missing) > 0 {
		return exitError{errors.New("the server is drained, but not all gateways are closing its streams: repeat the command, or add --wait"), exitUnconfirmed}
	}
	return err
}

func (f *drainFlags) await(cmd *cobra.Command, request api.DrainRequest, closing *api.ClosedStreams) error {
	var last json.RawMessage
	w := drainWait{
		timeout: f.timeout,
		log:     cmd.ErrOrStderr(),
		closing: closing,
		ask: func(ctx context.Context) (api.DrainProgress, error) {
			reply, err := send(ctx, &f.gw, api.GetDrain, request.PoolEndpoint)
			if api.HasStatus(err, http.StatusMethodNotAllowed) {
				err = errors.New("the server is drained, but this gateway is too old for --wait: upgrade it")
			}
			if err == nil {
				last = reply.Body
			}
			return reply.Value, err
		},
		closeStreams: func(ctx context.Context) (*api.ClosedStreams, error) {
			done, err := call(ctx, &f.gw, api.DrainEndpoint, request)
			return done.Closing, err
		},
	}
	progress, err := w.run(cmd.Context())
	switch {
	case f.asJSON && last != nil:
		return cmp.Or(err, writeBody(cmd.OutOrStdout(), last))
	case err == nil:
		fmt.Fprintf(cmd.OutOrStdout(), "%s is idle: nothing is left on %s\n", request.Address, printable.Count(len(progress.Gateways), "gateway"))
	}
	return err
}

func readyCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "ready POOL [ENDPOINT]", Short: "Return a drained server to service", Args: args(cobra.RangeArgs(1, 2)),
		Example: "  weir pools ready api",
		RunE: func(cmd *cobra.Command, a []string) error {
			_, target, err := lookUpEndpoint(cmd.Context(), &gw, a)
			if err != nil {
				return err
			}
			if _, err := call(cmd.Context(), &gw, api.ResumeEndpoint, target); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s in pool %s is back in service\n", target.Address, target.Pool)
			return nil
		},
	}
	gw.add(c)
	gw.addChange(c)
	return c
}

// lookUpEndpoint returns the gateway's pools, and the endpoint that a command's arguments name.
func lookUpEndpoint(ctx context.Context, gw *apiFlags, a []string) ([]pool.View, api.PoolEndpoint, error) {
	pools, err := call(ctx, gw, api.ListPools, api.PoolsQuery{})
	if err != nil {
		return nil, api.PoolEndpoint{}, err
	}
	target, err := findEndpoint(pools, a[0], a[1:])
	return pools, target, err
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
