package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	warmRequests    = 1000
	countedRequests = 4000
	countedConns    = 8 // fewer than a gateway's share of the permits in the README's fleet
)

// instructionRow is one kind of request.
type instructionRow struct {
	key, name string
	refuses   bool
	isCheck   bool
	inFleet   bool
}

var instructionRows = []instructionRow{
	{key: "get", name: "GET"},
	{key: "refused", name: "429", refuses: true},
	{key: "check", name: "check", isCheck: true},
	{key: "fleet", name: "the README's fleet", inFleet: true},
}

// runInstructions counts the instructions of a request in weir and in an earlier release. It fails if weir's own have grown.
func runInstructions(ctx context.Context, opt *options) error {
	if opt.before == "" {
		return errors.New("instructions: -before must name the release to compare with")
	}
	var results []instructionResult
	for _, row := range instructionRows {
		if len(opt.scenarios) > 0 && !slices.Contains(opt.scenarios, row.key) {
			continue
		}
		now, err := row.count(ctx, opt, opt.weir)
		if err != nil {
			return fmt.Errorf("%s: %w", row.name, err)
		}
		before, err := row.count(ctx, opt, opt.before)
		if err != nil {
			return fmt.Errorf("%s, in the earlier release: %w", row.name, err)
		}
		results = append(results, instructionResult{name: row.name, now: now, before: before})
	}
	if err := publish(opt, renderInstructions(opt, results)); err != nil {
		return err
	}
	return checkGrowth(results)
}

// count returns what one request of the row costs in a binary.
func (row instructionRow) count(ctx context.Context, opt *options, binary string) (costs, error) {
	r, err := newRig(ctx, opt, settings{})
	if err != nil {
		return nil, err
	}
	defer r.close()
	out := filepath.Join(r.dir, "callgrind")
	start := r.startCounted
	if row.inFleet {
		start = r.startCountedFleet
	}
	gateway, err := start(ctx, binary, out, settings{Edge: true, Refuse: row.refuses})
	if err != nil {
		return nil, err
	}
	if err = row.load(ctx, r, gateway, warmRequests); err != nil {
		return nil, err
	}
	counts, err := countDuring(ctx, gateway.server, out, func() error { return row.load(ctx, r, gateway, countedRequests) })
	if err != nil {
		gateway.server.stop()
		return nil, fmt.Errorf("%w\n%s", err, gateway.server.stderr.String())
	}
	return counts.perRequest(countedRequests), nil
}

// load sends n requests, and checks their statuses.
func (row instructionRow) load(ctx context.Context, r *rig, to *leg, n int) error {
	args := []string{"--h1", "-c", strconv.Itoa(countedConns), "-n", strconv.Itoa(n)}
	if row.isCheck {
		body := filepath.Join(r.dir, "check.json")
		if err := os.WriteFile(body, []byte(`{"key": "ann", "metadata": {"api_key": "ann"}}`), 0o600); err != nil {
			return err
		}
		args = append(args, "-d", body, "-H", "content-type: application/json", "http://"+to.admin+"/api/v1/check")
	} else {
		args = append(args, "-H", "x-api-key: "+usualKey, "http://"+to.address+requestPath)
	}
	out, err := exec.CommandContext(ctx, "h2load", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("h2load: %w: %s", err, out)
	}
	result, err := parseH2load(string(out), 0)
	if err != nil {
		return err
	}
	if row.refuses {
		return nearlyAllRefused(result)
	}
	return noErrors(result)
}

// startCounted starts one gateway under callgrind.
func (r *rig) startCounted(ctx context.Context, binary, out string, set settings) (*leg, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	set.Upstream = r.upstream
	set.Listen, set.Admin = ports[0], ports[1]
	file, err := r.write("weir.yaml", "weir.yaml", set)
	if err != nil {
		return nil, err
	}
	s, err := r.start(ctx, "weir", r.opt.gatewayCore, set.Admin, callgrindEnv, underCallgrind(out, binary, "run", "-c", file)...)
	return &leg{address: local(set.Listen), admin: local(set.Admin), server: s}, err
}

// startCountedFleet starts three gateways with the README's file, and returns the one that runs under callgrind.
func (r *rig) startCountedFleet(ctx context.Context, binary, out string, _ settings) (*leg, error) {
	ports, err := freePorts(3 * trio)
	if err != nil {
		return nil, err
	}
	web := ports[:trio]
	admin := ports[trio : 2*trio]
	gossip := ports[2*trio:]
	template, err := r.readmeFleetFile(ctx, binary)
	if err != nil {
		return nil, err
	}
	var counted *leg
	for i := range trio {
		text, err := replaceEach(template,
			`":8000"`, strconv.Quote(local(web[i])),
			`":7946"`, strconv.Quote(local(gossip[i])),
			"10.0.0.1:7946", local(gossip[0]),
			"10.0.0.2:7946", local(gossip[1]),
			"10.0.0.3:7946", local(gossip[2]),
			"10.0.0.9:3000", local(r.upstream),
			"limit: 120,", "limit: 1000000,")
		if err != nil {
			return nil, err
		}
		name := fmt.Sprint("gw-", i+1)
		file := filepath.Join(r.dir, name+".yaml")
		if err = os.WriteFile(file, []byte(text), 0o600); err != nil {
			return nil, err
		}
		args := []string{binary, "run", "-c", file, "--node.name", name, "--node.data_dir", filepath.Join(r.dir, name),
			"--admin.address", local(admin[i])}
		env := []string{"WEIR_CLUSTER_KEY=" + member{}.ClusterKey()}
		core := r.opt.loadCore
		if i == 0 {
			args = underCallgrind(out, args...)
			env = append(env, callgrindEnv...)
			core = r.opt.gatewayCore
		}
		s, err := r.start(ctx, name, core, admin[i], env, args...)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			counted = &leg{address: local(web[i]), admin: local(admin[i]), server: s}
		}
	}
	return counted, awaitCluster(counted.admin, trio)
}

// readmeFleetFile returns the file that the README of the binary's release shows for three hosts.
func (r *rig) readmeFleetFile(ctx context.Context, binary string) (string, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, binary, "init", "--fleet")
	cmd.Dir = r.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("weir init --fleet: %w: %s", err, out)
	}
	text, err := os.ReadFile(filepath.Join(r.dir, "config.yaml"))
	return string(text), err
}

// replaceEach replaces pairs of old and new text. It fails if an old one is missing.
func replaceEach(text string, pairs ...string) (string, error) {
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(text, pair[0]) {
			return "", fmt.Errorf("the fleet's file does not contain %s", pair[0])
		}
	}
	return strings.NewReplacer(pairs...).Replace(text), nil
}
