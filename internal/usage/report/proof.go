package report

import (
	"context"
	"time"
)

// Proof checks the stores against what the gateways are known to have served. Without one, a Reader notices only gateways that
// don't answer and stores that were replaced.
type Proof interface {
	// Audit returns all gaps, given what a survey has found.
	Audit(ctx context.Context, c Census) Findings
	// Open returns the gaps of the last audit that nobody has accepted. It does not wait.
	Open() []Gap
}

// Census is what a survey has found.
type Census struct {
	Provers []string         // gateways that answered and have a Proof, beginning with this one
	Failed  map[string]error // members of the cluster that did not answer
	Stores  []Store
	Gaps    []Gap // those that need no Proof
	Patient bool  // the survey may wait for gateways that share the database but not the cluster
}

// Store is a usage store that can be read.
type Store struct {
	Keeper string // the gateway to ask
	Shared bool   // it is a database
}

// Findings are the result of an audit.
type Findings struct {
	Gaps []Gap
	Skip map[string][]string // for usage.Query.Skip, by keeper
}

// Acceptance records that an operator has given up the usage of a gap.
type Acceptance struct {
	By   string    `json:"by" doc:"Who accepted the gap."`
	At   time.Time `json:"at" doc:"When the gap was accepted."`
	Note string    `json:"note" doc:"The reason for accepting the gap."`
}

// Gaps returns all gaps of the view, including accepted ones.
func (v *View) Gaps() []Gap {
	v.mu.Lock()
	defer v.mu.Unlock()
	return append([]Gap{}, v.gaps...)
}

// Adopt takes in the membership history of a data directory whose usage was imported. Its gateway is no longer missed.
func (r *Reader) Adopt(ctx context.Context, dir string) error {
	name := LastName(dir)
	if name == "" {
		return nil
	}
	now := time.Now().UTC()
	theirs, err := readRoster(dir)
	if err != nil {
		return err
	}
	theirs.note(name, service{Retired: now, Proven: theirs.Created})
	r.merge(theirs.Gateways)
	r.exchange(ctx, r.others())
	r.changed.Store(true)
	return nil
}
