// Package memory fits a gateway into the memory limit of its container, service or machine.
package memory

import (
	"fmt"
	"log/slog"
	"math"
	"os"
	"runtime/debug"
	"slices"

	"weir/internal/app/component"
	"weir/internal/config"
	"weir/shaping"
)

// goPercent is the part of a cgroup's limit that Go may use. The rest is for the program's code and the kernel's socket buffers.
const goPercent = 85

// Limit is the component. It warns of budgets that don't fit.
type Limit struct {
	component.Base
	log    *slog.Logger
	bytes  config.Size // Go's memory limit
	logged config.Budgets
}

// New sets Go's memory limit from the cgroup or a small machine, unless GOMEMLIMIT has set it. Call it before any use of [config.Config.Budgets].
func New(log *slog.Logger) *Limit {
	if os.Getenv("GOMEMLIMIT") == "" {
		if bytes, limited := available(shaping.NewMachine()); limited {
			debug.SetMemoryLimit((bytes >> 20 * goPercent / 100) << 20)
		}
	}
	return &Limit{log: log, bytes: config.Size(debug.SetMemoryLimit(-1))}
}

// smallMachine is the most memory on which the budgets follow the machine. With more, their default sizes fit.
const smallMachine = 6 << 30

// machine is the part of [shaping.Machine] that tells its memory.
type machine interface {
	MemoryLimit() (bytes int64, limited bool)
	TotalMemory() int64
}

// available returns the memory that the gateway must fit into, or false if the default budgets do.
func available(m machine) (bytes int64, limited bool) {
	bytes, limited = m.MemoryLimit()
	total := m.TotalMemory()
	if total == 0 || (limited && bytes <= total) {
		return bytes, limited
	}
	return total, limited || total <= smallMachine
}

// Prepare implements component.Component.
func (l *Limit) Prepare(conf *config.Config) (component.Change, error) {
	if l.bytes == math.MaxInt64 {
		return component.Change{}, nil
	}
	b := conf.Budgets()
	return component.Change{Commit: func() {
		if b != l.logged {
			l.logged = b
			requests, _ := conf.RequestMemory()
			l.log.Info("memory", "limit", l.bytes, "limiter", b.Limiter, "cache", b.Cache, "compress", b.Compress, "requests", requests)
		}
		if text := tooLarge(conf, b, l.bytes); text != "" {
			l.log.Warn(text)
		}
	}}, nil
}

// tooLarge says why the budgets in use can't all be filled within limit, or returns "".
func tooLarge(conf *config.Config, b config.Budgets, limit config.Size) string {
	sum := b.Limiter + b.Recording
	if slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Cache.Enabled }) {
		sum += b.Cache
	}
	if slices.ContainsFunc(conf.Routes, func(r config.Route) bool { return r.Compress.Enabled }) {
		sum += b.Compress
	}
	if sum <= limit/4*3 {
		return ""
	}
	return fmt.Sprintf("the memory budgets add up to %v of the %v available, so the gateway may be killed "+
		"once the budgets are fully used: give the gateway more memory, or remove cache.max_size, node.limiter_memory and compress.max_memory to use defaults that fit", sum, limit)
}
