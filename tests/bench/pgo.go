package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// runPGO loads weir with one client and with many, and writes the CPU profile that it leaves at exit.
func runPGO(ctx context.Context, opt *options) error {
	if opt.out == "" {
		return errors.New("pgo: -out must name the profile to write")
	}
	r, err := newRig(ctx, opt, settings{})
	if r != nil {
		defer r.close()
	}
	if err != nil {
		return err
	}
	profile, err := r.profile(ctx, settings{}, "", clientsScript)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(profile)
	if err != nil {
		return fmt.Errorf("pgo: weir left no profile: %w", err)
	}
	if len(data) == 0 {
		return errors.New("pgo: the profile is empty")
	}
	return os.WriteFile(opt.out, data, 0o644)
}

// profile loads weir for rounds × duration, and returns the path of its CPU profile. The rounds take wrk's scripts in turn; "" is none.
func (r *rig) profile(ctx context.Context, set settings, scripts ...string) (string, error) {
	path := filepath.Join(r.dir, "cpu.pprof")
	l, err := r.gateway(ctx, "weir", set, "WEIR_CPUPROFILE="+path)
	if err != nil {
		return "", err
	}
	for round := range r.opt.rounds {
		file := ""
		if script := scripts[round%len(scripts)]; script != "" {
			file = filepath.Join(r.dir, "requests.lua")
			if err := os.WriteFile(file, []byte(script), 0o644); err != nil {
				return "", err
			}
		}
		res, err := runWrk(ctx, r.opt.loadCore, "http://"+l.address+requestPath, r.opt.conns, r.opt.duration, file)
		if err = errors.Join(err, noErrors(res)); err != nil {
			return "", err
		}
	}
	l.server.stop() // the profile is complete when the process has ended
	return path, nil
}
