package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/rpc"
)

const (
	unreached = "unreached"
	renamed   = "payers" // the sums are right, so only invoices have this gap
)

// View is the fleet's books as one survey found them. It is safe for concurrent use.
type View struct {
	reader  *Reader
	schema  Schema
	keepers []string // one gateway for each set of books

	mu   sync.Mutex
	gaps []Gap
}

// Survey has every gateway flush its counts, and finds out where the books are. It fails only if no books can be read.
func (r *Reader) Survey(ctx context.Context) (*View, error) {
	v := &View{reader: r, schema: r.local.Schema()}
	names := slices.Concat([]string{r.local.Name}, r.others(), r.peers.Lost())
	all, errs := make([]status, len(names)), make([]error, len(names))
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

	known, found := r.merge(nil).Gateways, map[string]bool{"": true}
	for name, served := range known {
		for from, to := range served.Dropped {
			v.gaps = append(v.gaps, Gap{name, "dropped", "records were lost until " + to.Format(time.RFC3339), time.Unix(from, 0).UTC(), to})
		}
	}
	v.gaps = append(v.gaps, copies(all, known)...)
	for i, s := range all {
		served := known[names[i]]
		delete(known, names[i])
		switch {
		case errs[i] != nil && served.retired():
		case errs[i] != nil:
			s.Gaps = []Gap{{Kind: unreached, Detail: errs[i].Error(), From: later(served.Created, served.Delivered)}}
		case s.Zone != all[0].Zone || s.Probe != all[0].Probe || s.Off != all[0].Off:
			s.Gaps = append(s.Gaps, Gap{Kind: "settings", Detail: "its usage.enabled, by, timezone, hash or hash_key differs from that of " + r.local.Name})
		case !s.Roster.Shared && s.Roster.Created.After(served.Created):
			s.Gaps = append(s.Gaps, Gap{Kind: "lost", From: served.Created, To: s.Roster.Created,
				Detail: "it restarted without its data_dir at " + s.Roster.Created.Format(time.RFC3339)})
		}
		for _, g := range s.Gaps {
			g.Gateway = names[i]
			v.gaps = append(v.gaps, g)
		}
		if !found[s.Books] {
			found[s.Books], v.keepers = true, append(v.keepers, names[i])
		}
	}
	for name, served := range known {
		if !served.retired() {
			v.gaps = append(v.gaps, Gap{name, unreached, "it is gone, and was last seen at " + served.Last.Format(time.RFC3339),
				later(served.First, served.Delivered), served.Last.Add(rosterEvery)})
		}
	}
	if len(v.keepers) == 0 {
		g := v.gaps[slices.IndexFunc(v.gaps, func(g Gap) bool { return g.Kind == unreached })]
		return nil, fmt.Errorf("read the books of %s: %s", g.Gateway, g.Detail)
	}
	return v, nil
}

// copies finds the gateways whose own books began in the same data_dir. The copy retired the original's name when it started.
func copies(all []status, known map[string]service) (gaps []Gap) {
	first := map[int64]string{}
	for _, s := range all {
		r := s.Roster
		if r.Shared || r.Created.IsZero() {
			continue
		}
		if other, seen := first[r.Created.UnixNano()]; seen {
			gaps = append(gaps, Gap{r.Name, "copied", "it and " + other + " have copies of one data_dir, so usage from before the copy counts twice",
				r.Created, later(known[other].Retired, known[r.Name].Retired)})
		}
		first[r.Created.UnixNano()] = r.Name
	}
	return gaps
}

// Coverage returns what the queries so far may lack of a period.
func (v *View) Coverage(from, to time.Time) Coverage { return v.coverage(from, to, "") }

func (v *View) coverage(from, to time.Time, exceptKind string) Coverage {
	v.mu.Lock()
	defer v.mu.Unlock()
	c := Coverage{Unreached: []string{}, Gaps: []Gap{}}
	slices.SortStableFunc(v.gaps, func(a, b Gap) int { return strings.Compare(a.Gateway, b.Gateway) })
	for _, g := range v.gaps {
		if g.Kind != exceptKind && g.From.Before(to) && (g.To.IsZero() || g.To.After(from)) {
			if c.Gaps = append(c.Gaps, g); g.Kind == unreached {
				c.Unreached = append(c.Unreached, g.Gateway)
			}
		}
	}
	c.Complete, c.Unreached, c.Gaps = len(c.Gaps) == 0, slices.Compact(c.Unreached), slices.Compact(c.Gaps)
	return c
}
