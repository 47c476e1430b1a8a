package cost

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/mono"
)

// How long after its last failure a settle expression counts as failing.
const (
	failingIfMended = 30 * time.Second // if it has succeeded since
	failingIfIdle   = 5 * time.Minute  // otherwise
)

// Policy is the state of a policy with a settle expression.
type Policy struct {
	Name       string
	Expression string
	Settled    uint64 // how often the expression has succeeded
}

// Failing describes a policy whose settle expression fails.
type Failing struct {
	Policy   string
	Requests int64     // since the failures began
	Last     mono.Time // when the latest one happened
	Cause    string    // the latest one's; it quotes neither request nor response
}

// Estimates remembers the recent failures of settle expressions. The zero value is empty. It is safe for concurrent use.
type Estimates struct {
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

// Note counts a request that pays the estimate of p.
func (e *Estimates) Note(p Policy, status int, err error, now mono.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.byPolicy[p.Name]
	if f == nil || f.expression != p.Expression {
		if e.byPolicy == nil {
			e.byPolicy = map[string]*failures{}
		}
		f = &failures{expression: p.Expression}
		e.byPolicy[p.Name] = f
	}
	f.requests++
	f.at = now
	f.status, f.err = status, err
	f.settled = p.Settled
}

// Failing returns the policies whose settle expression has failed lately, by name. It forgets the failures that are over, and
// those of an expression that is not among the active policies.
func (e *Estimates) Failing(active []Policy, now mono.Time) (all []Failing) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(e.byPolicy)) {
		f := e.byPolicy[name]
		i := slices.IndexFunc(active, func(p Policy) bool { return p.Name == name })
		if i < 0 || f.over(active[i], now) {
			delete(e.byPolicy, name)
			continue
		}
		all = append(all, Failing{Policy: name, Requests: f.requests, Last: f.at, Cause: f.cause()})
	}
	return all
}

// over reports whether the failures no longer concern p.
func (f *failures) over(p Policy, now mono.Time) bool {
	if p.Expression != f.expression {
		return true
	}
	quiet := now.Sub(f.at)
	return quiet >= failingIfIdle || quiet >= failingIfMended && p.Settled != f.settled
}

// cause words the error. CEL's errors may quote a request or a response, so only a name that the expression spells is repeated.
func (f *failures) cause() string {
	why := "the expression did not return a cost"
	if _, ok := errors.AsType[bodyError](f.err); ok {
		why = f.err.Error()
	} else if name, ok := strings.CutPrefix(f.err.Error(), "no such key: "); ok && strings.Contains(f.expression, name) {
		why = name + " is missing"
	}
	return fmt.Sprintf("%s (status %d)", why, f.status)
}
