package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// profiledLoads are the rows of bench edge that the compiler optimizes for.
var profiledLoads = []string{"get", "policies", "key", "permits", "log", "json", "post16", "get32", "cache", "refused", "close", "h2", "grpc"}

// checkScript is for the admin address.
const checkScript = `
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = '{"key": "ann", "metadata": {"api_key": "ann"}}'
function init() wrk.headers["Host"] = "localhost" end
`

// runPGO runs each of those loads, and one with checks.
// It writes the sum of the CPU profiles that weir leaves at exit.
func runPGO(ctx context.Context, opt *options) error {
	if opt.out == "" {
		return errors.New("pgo: -out must name the profile to write")
	}
	// The compiler inlines the calls that make up 99 % of the samples. System calls would use up two thirds of that.
	args := []string{"tool", "pprof", "-proto", "-ignore", `\.Syscall6$`, "-output", opt.out}
	loads := slices.DeleteFunc(edgeLoads(), func(l edgeLoad) bool { return !slices.Contains(profiledLoads, l.key) })
	loads = append(loads, edgeLoad{name: "checks", script: checkScript, adminPath: "/api/v1/check"})
	for _, l := range loads {
		l.settings.Edge = true
		r, err := newRig(ctx, opt, l.settings)
		if err != nil {
			return err
		}
		defer r.close() // its directory has the profile
		profile, err := r.profile(ctx, l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		args = append(args, profile)
	}
	if out, err := exec.CommandContext(ctx, "go", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("pgo: merge the profiles: %w: %s", err, out)
	}
	return nil
}

// profile loads weir for rounds × duration, and returns the path of its CPU profile.
func (r *rig) profile(ctx context.Context, row edgeLoad) (string, error) {
	path := filepath.Join(r.dir, "cpu.pprof")
	l, err := r.contender(ctx, "weir", row.settings, "WEIR_CPUPROFILE="+path)
	if err != nil {
		return "", err
	}
	load, err := scenario{settings: row.settings, script: row.script, adminPath: row.adminPath, load: row.load}.loader(r)
	if err != nil {
		return "", err
	}
	verify := noErrors
	if row.settings.Refuse {
		verify = nearlyAllRefused
	}
	for range r.opt.rounds {
		res, err := load(ctx, r.opt, l, r.opt.duration)
		if err = errors.Join(err, verify(res)); err != nil {
			return "", err
		}
	}
	l.server.stop() // the profile is complete when the process has ended
	return path, nil
}
