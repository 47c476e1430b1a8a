package rls

import (
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/base/mono"
	"weir/internal/base/printable"
)

const (
	maxDomains  = 8           // unknown ones that are told apart; a caller can make up any number
	maxShown    = 64          // bytes of a domain's name
	troubleKept = time.Minute // after the last call
)

// Trouble is a run of calls that were not limited.
type Trouble struct {
	Domain string // that is unknown; "": the calls failed
	Cause  string // of the last one
	Calls  int64
	Last   mono.Time
}

// Troubles remembers the recent calls that were not limited. The zero value is ready, and safe for concurrent use.
type Troubles struct {
	mu  sync.Mutex
	all []Trouble
}

// Note counts a call to an unknown domain, or a failed one if domain is "". It keeps neither string.
func (t *Troubles) Note(domain, cause string, now mono.Time) {
	domain = printable.Text(domain[:min(len(domain), maxShown)])
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetLocked(now)
	i := slices.IndexFunc(t.all, func(known Trouble) bool { return known.Domain == domain })
	if i < 0 {
		if domain != "" && len(t.all) >= maxDomains {
			return
		}
		i, t.all = len(t.all), append(t.all, Trouble{Domain: strings.Clone(domain)})
	}
	t.all[i].Cause, t.all[i].Last = strings.Clone(cause), now
	t.all[i].Calls++
}

// Recent returns the troubles that go on, the oldest first.
func (t *Troubles) Recent(now mono.Time) []Trouble {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetLocked(now)
	return slices.Clone(t.all)
}

func (t *Troubles) forgetLocked(now mono.Time) {
	t.all = slices.DeleteFunc(t.all, func(known Trouble) bool { return now.Sub(known.Last) > troubleKept })
}
