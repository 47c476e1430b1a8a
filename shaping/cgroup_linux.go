//go:build !portable

package shaping

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"
)

// quota is the number of CPUs that the group may use, 0 without limit.
func (m *Machine) quota(dir string) (float64, error) {
	if !m.cpu.v1 {
		text, err := m.optional(dir, "cpu.max")
		if err != nil || text == "" {
			return 0, err
		}
		q, err := parseCPUMax(text)
		return q, inFile(dir, "cpu.max", err)
	}
	quota, err := m.number(dir, "cpu.cfs_quota_us")
	if err != nil || quota <= 0 { // -1: none
		return 0, err
	}
	period, err := m.number(dir, "cpu.cfs_period_us")
	if err == nil && period <= 0 {
		err = inFile(dir, "cpu.cfs_period_us", errors.New("the CPU quota has no period"))
	}
	if err != nil {
		return 0, err
	}
	return float64(quota) / float64(period), nil
}

func (m *Machine) groupCPU(dir string) (g cpuUse, err error) {
	text, err := m.optional(dir, "cpu.stat")
	if err != nil {
		return g, err
	}
	stat, err := parseFlat(text)
	if err != nil {
		return g, inFile(dir, "cpu.stat", err)
	}
	g.throttled = stat["nr_throttled"]
	if m.cpu.v1 {
		ns, err := m.number(dir, "cpuacct.usage") // there if cpu and cpuacct are mounted together
		g.usage, g.known = time.Duration(ns), ns > 0
		return g, err
	}
	us, ok := stat["usage_usec"]
	g.usage, g.known = time.Duration(us)*time.Microsecond, ok
	return g, nil
}

const noMemoryLimit = 1<<64 - 1

// memoryLimit is what the group may use, noMemoryLimit if nothing is said.
func (m *Machine) memoryLimit(dir string) (uint64, error) {
	names := []string{"memory.max", "memory.high"}
	if m.memory.v1 {
		names = []string{"memory.limit_in_bytes"}
	}
	limit := uint64(noMemoryLimit)
	for _, name := range names {
		text, err := m.optional(dir, name)
		if err != nil {
			return 0, err
		}
		if text == "" || text == "max" {
			continue
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return 0, inFile(dir, name, err)
		}
		limit = min(limit, n)
	}
	if m.memory.v1 { // A container can't see its parent groups, such as an ECS task's, but their limit shows here.
		text, _ := m.optional(dir, "memory.stat") // workingSet reports a problem with this file.
		stat, _ := parseFlat(text)
		limit = min(limit, cmp.Or(stat["hierarchical_memory_limit"], limit))
	}
	return limit, nil
}

// workingSet is what is charged to the group without page cache that can be dropped at once.
func (m *Machine) workingSet(dir string) (uint64, error) {
	current, inactive := "memory.current", "inactive_file"
	if m.memory.v1 {
		current, inactive = "memory.usage_in_bytes", "total_inactive_file"
	}
	text, err := fs.ReadFile(m.root, path.Join(dir, current))
	if err != nil {
		return 0, err
	}
	used, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return 0, inFile(dir, current, err)
	}
	flat, err := fs.ReadFile(m.root, path.Join(dir, "memory.stat"))
	if err != nil {
		return 0, err
	}
	stat, err := parseFlat(string(flat))
	if err != nil {
		return 0, inFile(dir, "memory.stat", err)
	}
	return without(used, stat[inactive]), nil
}

// optional returns the text of a file without space around it, "" if there is none.
func (m *Machine) optional(dir, name string) (string, error) {
	text, err := fs.ReadFile(m.root, path.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// number returns the number that a file holds, 0 if there is no file.
func (m *Machine) number(dir, name string) (int64, error) {
	text, err := m.optional(dir, name)
	if err != nil || text == "" {
		return 0, err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, inFile(dir, name, err)
}

func inFile(dir, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path.Join(dir, name), err)
}

// parseCPUMax returns the CPUs that "50000 100000" allows, 0 for "max 100000".
func parseCPUMax(text string) (float64, error) {
	f := strings.Fields(text)
	if len(f) != 2 {
		return 0, fmt.Errorf("expected a CPU quota and a period, but got %.80q", text)
	}
	period, err := strconv.ParseUint(f[1], 10, 63)
	if err != nil || period == 0 {
		return 0, fmt.Errorf("period %.80q", f[1])
	}
	if f[0] == "max" {
		return 0, nil
	}
	quota, err := strconv.ParseUint(f[0], 10, 63)
	if err != nil || quota == 0 {
		return 0, fmt.Errorf("quota %.80q", f[0])
	}
	return float64(quota) / float64(period), nil
}

// parseFlat reads lines of a name and a number. Lines with more than a number, or with one below 0, are left out.
func parseFlat(text string) (map[string]uint64, error) {
	m := map[string]uint64{}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 {
			return nil, fmt.Errorf("expected a name and a number, but got %.80q", line)
		}
		if n, err := strconv.ParseUint(f[1], 10, 64); err == nil && len(f) == 2 {
			m[f[0]] = n
		}
	}
	return m, nil
}
