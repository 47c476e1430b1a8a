package policy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/mono"
)

// How long after its last failure a settle expression counts as failing.
const (
	failingIfMended = 30 * time.Second // if it has succeeded since
	failingIfIdle   = 5 * time.Minute  // otherwise
)

// Unsettled describes a policy whose settle expression fails, so that requests pay the estimate.
type Unsettled struct {
	Policy   string
	Requests int64     // since the failures began
	Last     mono.Time // of the latest one
	Cause    string    // of the latest one; it quotes neither request nor response
}

// estimates remembers the recent failures of settle expressions. The zero value is empty.
type estimates struct {
	mu       sync.Mutex
	byPolicy map[string]*failures
}

type failures struct {
	expression string
	requests   int64

	// The latest one.
	at      mono.Time
	status  int
	err     error
	settled uint64 // the policy's successes until then
}

// note counts a request that pays the estimate of p.
func (e *estimates) note(p *policy, status int, err error, now mono.Time) {
	p.cell.Estimated()
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.byPolicy[p.Name]
	if f == nil || f.expression != p.Settle {
		if e.byPolicy == nil {
			e.byPolicy = map[string]*failures{}
		}
		f = &failures{expression: p.Settle}
		e.byPolicy[p.Name] = f
	}
	f.requests++
	f.at = now
	f.status, f.err = status, err
	f.settled = p.cell.Settles()
}

// Unsettled returns the policies whose settle expression has failed lately, by name. It forgets the failures that are over, and
// those of an expression that was edited or removed.
func (g *Registry) Unsettled(now mono.Time) (all []Unsettled) {
	set, e := g.current.Load(), &g.estimates
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(e.byPolicy)) {
		f := e.byPolicy[name]
		if f.over(set.byName[name], now) {
			delete(e.byPolicy, name)
			continue
		}
		all = append(all, Unsettled{Policy: name, Requests: f.requests, Last: f.at, Cause: f.cause()})
	}
	return all
}

// over reports whether the failures no longer concern p, which may be nil.
func (f *failures) over(p *policy, now mono.Time) bool {
	if p == nil || p.off || p.Settle != f.expression {
		return true
	}
	quiet := now.Sub(f.at)
	return quiet >= failingIfIdle || quiet >= failingIfMended && p.cell.Settles() != f.settled
}

// cause words the error. CEL's errors may quote a request or a response, so only a name that the expression spells is repeated.
func (f *failures) cause() string {
	why := "the expression gave no cost"
	if _, ok := errors.AsType[bodyError](f.err); ok {
		why = f.err.Error()
	} else if name, ok := strings.CutPrefix(f.err.Error(), "no such key: "); ok && strings.Contains(f.expression, name) {
		why = name + " is missing"
	}
	return fmt.Sprintf("%s (status %d)", why, f.status)
}
