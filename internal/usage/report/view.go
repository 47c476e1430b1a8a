package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/cluster/rpc"
	"weir/internal/usage"
)

// Kinds of gaps.
const (
	unreached = "unreached"
	renamed   = "payers"
	overflow  = "overflow"
)

// View is the fleet's books as one survey found them. It is safe for concurrent use.
type View struct {
	reader  *Reader
	schema  Schema
	keepers []string            // one gateway for each set of books
	skip    map[string][]string // by keeper: the parts of its file that another store has too

	mu   sync.Mutex
	gaps []Gap
}

// Survey has every gateway flush its counts, and finds out where the books are and what they lack.
// It fails only if no books can be read.
func (r *Reader) Survey(ctx context.Context) (*View, error) {
	asked := r.others()
	v, err := r.survey(ctx, true)
	joined := slices.ContainsFunc(r.others(), func(name string) bool { return !slices.Contains(asked, name) })
	if err == nil && joined { // it would be taken for gone
		return r.survey(ctx, true)
	}
	return v, err
}

// survey is Survey. Unless it is patient, it takes on trust the last seconds of gateways that it can't call.
func (r *Reader) survey(ctx context.Context, patient bool) (*View, error) {
	c := r.census(ctx)
	c.Patient = patient
	if len(c.Stores) == 0 {
		g := c.Gaps[slices.IndexFunc(c.Gaps, func(g Gap) bool { return g.Kind == unreached })]
		return nil, fmt.Errorf("reading the usage store of %s: %s", g.Gateway, g.Detail)
	}
	v := &View{reader: r, schema: r.local.Schema(), gaps: c.Gaps}
	for _, s := range c.Stores {
		v.keepers = append(v.keepers, s.Keeper)
	}
	if r.local.Proof != nil {
		found := r.local.Proof.Audit(ctx, c)
		v.gaps = found.Gaps
		v.skip = found.Skip
	}
	return v, nil
}

// census asks all gateways for their status.
func (r *Reader) census(ctx context.Context) Census {
	names := slices.Concat([]string{r.local.Name}, r.others(), r.peers.Lost())
	all := make([]status, len(names))
	errs := make([]error, len(names))
	each(ctx, statusTimeout, names, func(ctx context.Context, i int, name string) {
		if i == 0 {
			all[i] = r.status(ctx)
			return
		}
		all[i], errs[i] = rpc.Call(ctx, r.peers, statusMethod, name, rpc.None{})
		if errs[i] == nil {
			r.merge(all[i].Roster.Gateways)
		}
	})

	now := time.Now().UTC()
	known := r.merge(nil).Gateways
	c := Census{Failed: map[string]error{}, Stores: stores(names, all)}
	c.Gaps = slices.Concat(drops(known), copies(all, known))
	for i, name := range names {
		served := known[name]
		delete(known, name)
		if all[i].Proves {
			c.Provers = append(c.Provers, name)
		}
		if errs[i] == nil {
			c.Gaps = append(c.Gaps, all[i].gaps(name, served, all[0], r.local.Schema())...)
			continue
		}
		c.Failed[name] = errs[i]
		if !served.retired() {
			from := later(served.Created, served.Delivered)
			c.Gaps = append(c.Gaps, Gap{Gateway: name, Kind: unreached, Detail: errs[i].Error(), From: from, To: now})
		}
	}
	c.Gaps = append(c.Gaps, gone(known)...)
	return c
}

// stores returns each store once. Its keeper has a Proof, if any of its gateways has.
func stores(names []string, all []status) (list []Store) {
	found := map[string]bool{"": true}
	for _, proves := range []bool{true, false} {
		for i, s := range all {
			if s.Proves == proves && !found[s.Books] {
				found[s.Books] = true
				list = append(list, Store{Keeper: names[i], Shared: s.Roster.Shared})
			}
		}
	}
	return list
}

// gaps returns the gaps of a gateway that has answered. ours is the status of the gateway that asked.
func (s status) gaps(name string, served service, ours status, schema Schema) []Gap {
	gaps := s.Gaps
	if ours.Proves {
		gaps = slices.DeleteFunc(gaps, func(g Gap) bool { return g.ID != "" }) // the audit finds these itself
	}
	differs := s.Zone != ours.Zone || schema.account(s.Probe) != schema.account(ours.Probe) || s.Off != ours.Off
	unproven := served.Proven.IsZero() || served.Created.Before(served.Proven)
	switch {
	case differs:
		gaps = append(gaps, Gap{
			Kind:   "settings",
			Detail: "the gateway's usage.enabled, usage.by, usage.timezone, usage.hash or usage.hash_key setting differs from that of " + ours.Roster.Name,
		})
	case unproven && !s.Roster.Shared && s.Roster.Created.After(served.Created):
		gaps = append(gaps, Gap{
			Kind:   "lost",
			Detail: "the gateway restarted without its data_dir at " + s.Roster.Created.Format(time.RFC3339),
			From:   served.Created,
			To:     earlier(s.Roster.Created, served.Proven),
		})
	}
	for i := range gaps {
		gaps[i].Gateway = name
	}
	return gaps
}

// drops returns the losses that gateways without a Proof have noted.
func drops(known map[string]service) (gaps []Gap) {
	for name, served := range known {
		for from, to := range served.Dropped {
			gaps = append(gaps, Gap{
				Gateway: name,
				Kind:    "dropped",
				Detail:  "usage records were lost in the period ending at " + to.Format(time.RFC3339),
				From:    time.Unix(from, 0).UTC(),
				To:      to,
			})
		}
	}
	return gaps
}

// gone returns a gap for each gateway that has left with its usage.
func gone(absent map[string]service) (gaps []Gap) {
	for name, served := range absent {
		if served.retired() {
			continue
		}
		gaps = append(gaps, Gap{
			Gateway: name,
			Kind:    unreached,
			Detail:  "the gateway is gone, and was last seen at " + served.Last.Format(time.RFC3339),
			From:    later(served.First, served.Delivered),
			To:      served.Last.Add(rosterEvery),
		})
	}
	return gaps
}

// copies finds the gateways whose own books began in the same data_dir. The copy retired the original's name when it started.
// If both have a Proof, the audit counts their usage once.
func copies(all []status, known map[string]service) (gaps []Gap) {
	first := map[int64]status{}
	for _, s := range all {
		r := s.Roster
		if r.Shared || r.Created.IsZero() {
			continue
		}
		other, seen := first[r.Created.UnixNano()]
		first[r.Created.UnixNano()] = s
		if !seen || s.Proves && other.Proves {
			continue
		}
		gaps = append(gaps, Gap{
			Gateway: r.Name,
			Kind:    "copied",
			Detail:  "it and " + other.Roster.Name + " have copies of the same data_dir, so usage from before the copy is counted twice",
			From:    r.Created,
			To:      later(known[other.Roster.Name].Retired, known[r.Name].Retired),
		})
	}
	return gaps
}

// queryFor returns q as one keeper gets it.
func (v *View) queryFor(keeper string, q usage.Query) usage.Query {
	q.Skip = v.skip[keeper]
	return q
}

// Coverage returns what the queries so far may lack of a period.
func (v *View) Coverage(from, to time.Time) Coverage { return v.coverage(from, to) }

func (v *View) coverage(from, to time.Time, exceptKinds ...string) Coverage {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := Coverage{Unreached: []string{}, Gaps: []Gap{}}
	slices.SortStableFunc(v.gaps, func(a, b Gap) int { return strings.Compare(a.Gateway, b.Gateway) })
	for _, g := range v.gaps {
		switch {
		case slices.Contains(exceptKinds, g.Kind) || !g.Touches(from, to):
		case g.Accepted != nil:
			c.Accepted = append(c.Accepted, g)
		case g.Kind == unreached:
			c.Unreached = append(c.Unreached, g.Gateway)
			fallthrough
		default:
			c.Gaps = append(c.Gaps, g)
		}
	}
	c.Complete = len(c.Gaps) == 0
	c.Unreached = slices.Compact(c.Unreached)
	c.Gaps = slices.Compact(c.Gaps)
	return c
}

// String returns the gap as a warning.
func (g Gap) String() string {
	return fmt.Sprintf("usage from %s is incomplete (%s): %s: see weir usage gaps", g.Gateway, g.Kind, g.Detail)
}

// Touches reports whether the gap overlaps a period.
func (g Gap) Touches(from, to time.Time) bool {
	return g.From.Before(to) && (g.To.IsZero() || g.To.After(from))
}
