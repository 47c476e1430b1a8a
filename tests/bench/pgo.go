package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// profiledLoads are the rows of bench edge that the compiler optimizes for.
var profiledLoads = []string{"get", "policies", "key", "log", "json", "post16", "get32", "refused", "close"}

// checkScript is for the admin address.
const checkScript = `
wrk.method = "POST"
wrk.headers["Content-Type"] = "application/json"
wrk.body = '{"key": "ann", "metadata": {"api_key": "ann"}}'
function init() wrk.headers["Host"] = "localhost" end
`

// runPGO runs each of those loads, one with shared permits and one of checks. It writes the sum of the CPU profiles that weir leaves at exit.
func runPGO(ctx context.Context, opt *options) error {
	if opt.out == "" {
		return errors.New("pgo: -out must name the profile to write")
	}
	args := []string{"tool", "pprof", "-proto", "-output", opt.out}
	loads := slices.DeleteFunc(edgeLoads(), func(l edgeLoad) bool { return !slices.Contains(profiledLoads, l.key) })
	loads = append(loads, edgeLoad{name: "shared permits", settings: settings{Shared: true}})
	loads = append(loads, edgeLoad{name: "checks", script: checkScript})
	for _, l := range loads {
		l.settings.Edge = true
		r, err := newRig(ctx, opt, l.settings)
		if err != nil {
			return err
		}
		defer r.close() // its directory has the profile
		profile, err := r.profile(ctx, l.settings, l.script)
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

// profile loads weir for rounds × duration, and returns the path of its CPU profile. script is wrk's; "" is none.
func (r *rig) profile(ctx context.Context, set settings, script string) (string, error) {
	path := filepath.Join(r.dir, "cpu.pprof")
	l, err := r.gateway(ctx, "weir", set, "WEIR_CPUPROFILE="+path)
	if err != nil {
		return "", err
	}
	file := ""
	if script != "" {
		file = filepath.Join(r.dir, "requests.lua")
		if err := os.WriteFile(file, []byte(script), 0o644); err != nil {
			return "", err
		}
	}
	verify := noErrors
	if set.Refuse {
		verify = nearlyAllRefused
	}
	url := "http://" + l.address + requestPath
	if script == checkScript {
		url = "http://" + l.admin + "/api/v1/check"
	}
	for range r.opt.rounds {
		res, err := runWrk(ctx, r.opt.loadCore, url, r.opt.conns, r.opt.duration, file)
		if err = errors.Join(err, verify(res)); err != nil {
			return "", err
		}
	}
	l.server.stop() // the profile is complete when the process has ended
	return path, nil
}
