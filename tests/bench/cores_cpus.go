package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// cpu is a processor as Linux counts them. Several may be threads of one physical core.
type cpu struct {
	id   int
	core int // lowest id among the threads of its physical core
}

// allowedCPUs returns the CPUs that this process may use. The threads of a physical core stand together.
func allowedCPUs() (all []cpu, err error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return nil, fmt.Errorf("listing the CPUs: %w", err)
	}
	for id := 0; len(all) < set.Count(); id++ {
		if !set.IsSet(id) {
			continue
		}
		c := cpu{id: id, core: id}
		// Without this file, each CPU counts as a physical core.
		siblings, _ := os.ReadFile(fmt.Sprintf("/sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", id))
		_, _ = fmt.Sscanf(string(siblings), "%d", &c.core)
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b cpu) int { return cmp.Compare(a.core, b.core) })
	return all, nil
}

// cpuSplit says which CPUs the gateway runs on, and which the load and the upstream.
type cpuSplit struct{ gateway, load []int }

// splitCPUs gives the gateway n CPUs, and the load the second half or what is left of it. If nothing is left, they share all.
// The gateway gets second threads of its physical cores last.
func splitCPUs(all []cpu, n int) (s cpuSplit) {
	border := max(n, len(all)/2)
	var further []int
	for i, c := range all {
		switch {
		case i >= border:
			s.load = append(s.load, c.id)
		case i > 0 && all[i-1].core == c.core:
			further = append(further, c.id)
		default:
			s.gateway = append(s.gateway, c.id)
		}
	}
	s.gateway = append(s.gateway, further...)[:n]
	if len(s.load) == 0 {
		s.load = s.gateway
	}
	return s
}

func (s cpuSplit) isShared() bool { return slices.Equal(s.gateway, s.load) }

// taskset returns the start of the command line for a server.
func (s cpuSplit) taskset(server string) []string {
	cpus := s.gateway
	if server == "upstream" || server == legPeer {
		cpus = s.load
	}
	var ids []string
	for _, id := range cpus {
		ids = append(ids, strconv.Itoa(id))
	}
	return []string{"taskset", "-c", strings.Join(ids, ",")}
}

// ticks is the time of some CPUs since the boot.
type ticks struct{ all, idle uint64 }

func readTicks(cpus []int) (ticks, error) {
	text, err := os.ReadFile("/proc/stat")
	return parseTicks(string(text), cpus), err
}

func parseTicks(stat string, cpus []int) (sum ticks) {
	for line := range strings.Lines(stat) {
		var id int
		var user, nice, system, idle, ioWait, irq, softIRQ, stolen uint64
		_, err := fmt.Sscanf(line, "cpu%d %d %d %d %d %d %d %d %d", &id, &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &stolen)
		if err == nil && slices.Contains(cpus, id) {
			sum.all += user + nice + system + idle + ioWait + irq + softIRQ + stolen
			sum.idle += idle + ioWait
		}
	}
	return sum
}

func (t ticks) busyShareSince(before ticks) float64 {
	return 1 - float64(t.idle-before.idle)/float64(max(1, t.all-before.all))
}
