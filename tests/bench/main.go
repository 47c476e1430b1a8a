// Command bench measures weir beside its peers on one machine, in one run.
//
//	bench edge    CPU per request for many loads, latency, and what connections cost, beside nginx and haproxy
//	bench costs   CPU for other work, such as scrapes, probes, model calls and commands, at two sizes
//	bench cores   requests a second on 1, 2, 4 and more cores, beside nginx
//	bench instructions  instructions for each request, by package and function, beside an earlier weir
//	bench queues  calls between services under a flood, and tenants in a shared rate's queue
//	bench reload  reload of 10,000 routes and 1,000 policies under load
//	bench policies  CPU and memory for changes and checks, with 100 to 10,000 stored policies
//	bench pgo     a CPU profile of weir under the loads of edge, for profile-guided optimisation
//	bench fleet   gateways that share limits: what they admit
//	bench sizing  what a shared limit costs each of 3 to 100 gateways
//	bench control  the control store under failures
//	bench customers  100,000 API keys: start, memory, and how fast changes hold
//	bench usage   CPU per request with usage, events and traces
//	bench decisions  CPU per decision for Envoy, forward auth and checks
//	bench permits  CPU per request with shared permits, compared with local ones
//	bench redis   Redis's CPU per decision, beside an earlier weir and redis_rate
//	bench soak    the usage store compared with the clients' counts, through outages
//	bench idle    what idle WebSockets and event streams take of memory
//	bench load    weir load beside wrk and vegeta
//
// Linux only. nginx, haproxy, wrk and taskset must be installed.
package main

import (
	"context"
	"encoding/gob"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"weir/tests/bench/machine"
)

// options are the flags of all subcommands.
type options struct {
	weir, before          string
	legs, scenarios       list
	rounds, conns         int
	duration              time.Duration
	rate                  float64
	gatewayCore, loadCore int
	out, repo             string
	targets               list
	loadBefore            string // load average when the run began
	vegeta, simulator     string
	cores                 list
	split                 *cpuSplit // replaces gatewayCore and loadCore for servers; may be nil
}

// list is a flag of comma-separated words.
type list []string

func (l *list) String() string     { return strings.Join(*l, ",") }
func (l *list) Set(s string) error { *l = strings.Split(s, ","); return nil }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := run(ctx, os.Args[1:])
	switch {
	case err == nil:
	case errors.Is(err, errUsage):
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	default:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

var errUsage = errors.New("usage: bench edge|costs|cores|instructions|reload|policies|fleet|queues|sizing|control|customers|usage|decisions|permits|redis|soak|idle|pgo|load [flags]; bench edge -h lists the flags")

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errUsage
	}
	opt := &options{loadBefore: machine.LoadAverage(), legs: list{"weir", "nginx", "haproxy"}}
	flags := flag.NewFlagSet(args[0], flag.ContinueOnError)
	flags.StringVar(&opt.weir, "weir", "bin/weir", "the weir binary")
	flags.StringVar(&opt.before, "before", "", "an earlier weir to compare with: a binary, or a commit to build (edge, costs, usage, decisions, permits)")
	flags.Var(&opt.legs, "legs", "gateways to run; weir=PATH is weir from another binary")
	flags.Var(&opt.scenarios, "scenarios", "what to measure")
	flags.Var(&opt.cores, "cores", "numbers of cores for the gateway (cores)")
	flags.IntVar(&opt.rounds, "rounds", 5, "rounds, each with every gateway")
	flags.DurationVar(&opt.duration, "duration", 5*time.Second, "length of one round")
	flags.IntVar(&opt.conns, "conns", 64, "keep-alive connections of the load")
	flags.Float64Var(&opt.rate, "rate", 0, "requests per second of constant-rate loads; 0 means 5000")
	flags.IntVar(&opt.gatewayCore, "gateway-core", 0, "core of the gateway")
	flags.IntVar(&opt.loadCore, "load-core", 1, "core of the load and the upstream")
	flags.StringVar(&opt.out, "out", "", "file to write to as well: the report, or the profile (pgo)")
	flags.StringVar(&opt.repo, "repo", ".", "git tree that the report names")
	flags.Var(&opt.targets, "targets", "address to listen on (unary)")
	flags.StringVar(&opt.vegeta, "vegeta", "bin/vegeta", "the vegeta binary (load)")
	flags.StringVar(&opt.simulator, "simulator", "bin/sizingsim", "the binary of tests/sizingsim (sizing)")
	if err := flags.Parse(args[1:]); err != nil {
		return errUsage
	}
	if at := slices.Index(opt.legs, "weir"); at >= 0 {
		opt.legs = slices.Insert(opt.legs, at+1, legTwin)
	}
	if opt.before != "" {
		build := earlierBinary
		if args[0] == "instructions" { // A profile inlines library code into weir's functions, and differs between releases.
			build = earlierPlainBinary
		}
		var err error
		if opt.before, err = build(ctx, opt.repo, opt.before); err != nil {
			return err
		}
		opt.legs = slices.Insert(opt.legs, slices.Index(opt.legs, "weir")+1, legBefore)
	}
	switch args[0] {
	case "edge":
		return runEdge(ctx, opt)
	case "costs":
		return runCosts(ctx, opt)
	case "cores":
		return runCores(ctx, opt)
	case "queues":
		return runQueues(ctx, opt)
	case "instructions":
		return runInstructions(ctx, opt)
	case "handshakes":
		if len(opt.targets) != 1 {
			return errUsage
		}
		return runHandshakes(opt.targets[0], opt.duration)
	case "h3load":
		if len(opt.targets) != 1 {
			return errUsage
		}
		return runH3load(ctx, opt.targets[0], opt.duration)
	case "unary":
		if len(opt.targets) != 1 {
			return errUsage
		}
		return runUnary(ctx, opt.targets[0])
	case "reload":
		return runReload(ctx, opt)
	case "policies":
		return runPolicies(ctx, opt)
	case "fleet":
		return runFleet(ctx, opt)
	case "sizing":
		return runSizing(ctx, opt)
	case "control":
		return runControl(ctx, opt)
	case "customers":
		return runCustomers(ctx, opt)
	case "usage":
		return runUsage(ctx, opt)
	case "decisions":
		return runDecisions(ctx, opt)
	case "permits":
		return runPermits(ctx, opt)
	case "redis":
		return runRedis(ctx, opt)
	case "soak":
		return runSoak(ctx, opt)
	case "idle":
		return runIdle(ctx, opt)
	case "pgo":
		return runPGO(ctx, opt)
	case "load":
		return runGenerators(ctx, opt)
	case "pace":
		return runPace()
	}
	return errUsage
}

// runPace is the child process of pacedFrom: a paceConfig comes in, a paceResult goes out.
func runPace() error {
	var cfg paceConfig
	if err := gob.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		return err
	}
	out, err := pace(cfg)
	if err != nil {
		return err
	}
	return gob.NewEncoder(os.Stdout).Encode(out)
}

// pacedFrom runs a constant-rate load in a process of its own on core.
func pacedFrom(ctx context.Context, core int, cfg paceConfig) (*paceResult, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := pinned(ctx, core, self, "pace")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := startPreferred(cmd); err != nil {
		return nil, err
	}
	var out paceResult
	err = gob.NewEncoder(in).Encode(cfg)
	if err == nil {
		err = in.Close()
	}
	if err == nil {
		err = gob.NewDecoder(stdout).Decode(&out)
	}
	return &out, errors.Join(err, cmd.Wait())
}

// rawRequest is the request of the benchmark as bytes.
func rawRequest(path string) []byte {
	var b strings.Builder
	b.WriteString("GET " + path + " HTTP/1.1\r\n")
	for _, h := range requestHeaders {
		b.WriteString(h.name + ": " + h.value + "\r\n")
	}
	b.WriteString("\r\n")
	return []byte(b.String())
}
