package shaping

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/internal/base/mono"
)

// Link reads the Network signal from the system's counters: the bytes per second in the busier direction of an interface.
// That includes the traffic of other processes, which fills the link too. The zero value reads the busiest interface
// except loopback. Not safe for concurrent use.
type Link struct {
	Interface string // the only one to read, or empty
	Loopback  bool   // without Interface, loopback counts too

	last map[string]linkBytes
	at   mono.Time
}

// linkBytes are the running totals of an interface.
type linkBytes struct {
	received, sent uint64
	loopback       bool
}

// Read returns the rate since the last call. Call it every 100 ms.
func (l *Link) Read(now mono.Time) Reading {
	totals, err := readInterfaces()
	if err != nil {
		return Unread(fmt.Errorf("network: %w", err))
	}
	return reading(l.rate(totals, now))
}

func (l *Link) rate(totals map[string]linkBytes, now mono.Time) (float64, error) {
	last, elapsed := l.last, now.Sub(l.at).Seconds()
	l.last = totals
	l.at = now
	var most uint64
	found, compared := false, false
	for name, total := range totals {
		if !l.counts(name, total) {
			continue
		}
		found = true
		before, known := last[name]
		if !known || total.received < before.received || total.sent < before.sent { // new, or its counters were reset
			continue
		}
		compared = true
		most = max(most, total.received-before.received, total.sent-before.sent)
	}
	switch {
	case !found && l.Interface != "":
		names := strings.Join(slices.Sorted(maps.Keys(totals)), ", ")
		return 0, fmt.Errorf("network: interface %q not found; available interfaces: %s", l.Interface, names)
	case !found:
		return 0, errors.New("network: only the loopback interface was found: set network_interface to use it")
	case !compared || elapsed <= 0:
		return 0, errFirst
	}
	return float64(most) / elapsed, nil
}

func (l *Link) counts(name string, total linkBytes) bool {
	if l.Interface != "" {
		return name == l.Interface
	}
	return l.Loopback || !total.loopback
}
