// Package outlook forecasts when quotas run out and what demand routes can expect.
//
// Every gateway reads the quota counts at least once a minute and learns from them, so any of them can take over. The
// one with the longest history answers for all, so that the answer does not depend on where it is asked.
package outlook

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/gateway/policy/quota"
	"weir/internal/base/credential"
	"weir/internal/base/timeslice"
	"weir/limiter"
)

const (
	forgetAfter = 40 * 24 * time.Hour // without spending
	version     = 1                   // the first byte of the stored state, which a gob of state follows
)

// Query selects forecasts. Empty fields match everything.
type Query struct {
	Policy, Key, Route string
	Hashes             []limiter.Key // that Key may stand for
	Limit              int
}

// Report is the answer to a Query.
type Report struct {
	Quotas    []Quota  `json:"quotas" doc:"The quota forecasts, starting with the quota that is closest to its limit."`
	Omitted   int      `json:"omitted" doc:"The number of quota forecasts left out because of the 'limit' parameter."`
	Routes    []Route  `json:"routes" doc:"The demand forecast for each route."`
	Pools     []Pool   `json:"pools,omitempty" doc:"The demand forecast for each pool. Omitted if the query names a policy, a key or a route."`
	Unreached []string `json:"unreached,omitempty" doc:"The gateways that did not respond. The forecasts use the last usage that these gateways reported."`
}

// history is what a gateway has learned about quotas. It is safe for concurrent use.
type history struct {
	mu sync.Mutex
	state
	atRisk   []Quota
	followed []Followed
}

type state struct {
	Since  time.Time
	Tracks map[quota.Bucket]*track
}

// follow begins a track for each new bucket, and notes which variant of its policy a known one was last seen under.
func (h *history) follow(readings []quota.Reading, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var slicer timeslice.Slicer
	for _, r := range readings {
		slicer.Yield()
		if moved := h.Tracks[r.Was]; moved != nil && r.Was != (quota.Bucket{}) {
			delete(h.Tracks, r.Was)
			moved.Last.Bucket = r.Bucket
			h.Tracks[r.Bucket] = cmp.Or(h.Tracks[r.Bucket], moved)
		}
		switch t := h.Tracks[r.Bucket]; {
		case t == nil && (r.Total > 0 || now.Sub(r.Noticed) < forgetAfter):
			h.Tracks[r.Bucket] = newTrack(r, now)
		case t != nil && r.Seen.After(t.Last.Seen):
			t.Last.Variant, t.Last.Seen = r.Variant, r.Seen
			t.Last.Caller = r.Caller
		}
	}
	h.trimLocked()
}

// trimLocked keeps the fullest buckets. The policies get equal parts, so that one with many keys does not crowd out the others.
func (h *history) trimLocked() {
	if len(h.Tracks) <= quota.MaxFollowed {
		return
	}
	type ranked struct {
		*track
		rank float64
	}
	var slicer timeslice.Slicer
	byPolicy := map[string][]ranked{}
	for _, t := range h.Tracks {
		byPolicy[t.Last.Policy] = append(byPolicy[t.Last.Policy], ranked{track: t, rank: t.rank()})
	}
	// A policy that needs less than an equal part leaves the rest to the larger ones.
	policies := slices.SortedFunc(maps.Keys(byPolicy), func(a, b string) int {
		return cmp.Or(len(byPolicy[a])-len(byPolicy[b]), cmp.Compare(a, b))
	})
	room := quota.MaxFollowed
	for i, policy := range policies {
		tracks := byPolicy[policy]
		slicer.Yield()
		slices.SortFunc(tracks, func(a, b ranked) int {
			if a.rank != b.rank {
				return cmp.Compare(b.rank, a.rank)
			}
			return cmp.Or(cmp.Compare(b.Watched, a.Watched), cmp.Compare(a.Last.Hash.Lo, b.Last.Hash.Lo))
		})
		kept := min(len(tracks), room/(len(policies)-i))
		room -= kept
		for _, t := range tracks[kept:] {
			slicer.Yield()
			delete(h.Tracks, t.Last.Bucket)
		}
	}
}

// keepFollowed drops the readings of buckets that did not get a track.
func (h *history) keepFollowed(readings []quota.Reading) []quota.Reading {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.DeleteFunc(readings, func(r quota.Reading) bool { return h.Tracks[r.Bucket] == nil })
}

func (h *history) known() (readings []quota.Reading, since time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	readings = make([]quota.Reading, 0, len(h.Tracks))
	for _, t := range h.Tracks {
		readings = append(readings, t.Last)
	}
	return readings, h.Since
}

// observe learns from the readings of each gateway, and returns the forecasts that q selects.
func (h *history) observe(byNode map[string][]quota.Reading, now time.Time, q Query) []Quota {
	var slicer timeslice.Slicer
	byBucket := map[quota.Bucket]map[string]quota.Reading{}
	for node, readings := range byNode {
		for _, r := range readings {
			if byBucket[r.Bucket] == nil {
				byBucket[r.Bucket] = map[string]quota.Reading{}
			}
			byBucket[r.Bucket][node] = r
			slicer.Yield()
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	selected := make([]Quota, 0, len(byBucket))
	h.atRisk = nil
	h.followed = make([]Followed, 0, len(byBucket))
	for b, t := range h.Tracks {
		slicer.Yield()
		readings := byBucket[b]
		if readings != nil {
			t.observe(readings, now)
		}
		if now.Sub(t.Active) > forgetAfter || readings == nil && now.Sub(t.Listed) > 24*time.Hour {
			delete(h.Tracks, b)
		}
		_, answered := byNode[b.Node]
		restarting := b.Node != "" && !answered && now.Sub(t.Listed) < maxGap
		if readings == nil && !restarting || t.Used == 0 || now.After(t.Last.End) {
			continue
		}
		f := t.forecast()
		if t.judge(f); t.AtRisk {
			h.atRisk = append(h.atRisk, f)
		}
		h.followed = append(h.followed, Followed{Quota: f, Bucket: b, AtRisk: t.AtRisk,
			Variant: t.Last.Variant, Caller: t.Last.Caller, Noticed: t.Last.Noticed, Seen: t.Last.Seen})
		sameKey := credential.Shorten(q.Key) == credential.Shorten(f.Key) || slices.Contains(q.Hashes, b.Hash)
		if (q.Policy == "" || q.Policy == f.Policy) && (q.Key == "" || sameKey) {
			selected = append(selected, f)
		}
	}
	slices.SortFunc(h.atRisk, fullestFirst)
	slices.SortFunc(selected, fullestFirst)
	return selected
}

func fullestFirst(a, b Quota) int {
	return cmp.Or(cmp.Compare(float64(b.Used)/float64(b.Limit), float64(a.Used)/float64(a.Limit)),
		cmp.Compare(a.Policy, b.Policy), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Override, b.Override))
}

// AtRisk returns the quotas that had run out or were likely to at the last reading. It does no I/O. Don't change the result.
func (h *history) AtRisk() []Quota {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.atRisk
}

// Followed is a forecast with its bucket.
type Followed struct {
	Quota
	Bucket quota.Bucket
	AtRisk bool

	Variant       uint64 // as in quota.Reading
	Caller        quota.Caller
	Noticed, Seen time.Time
}

// Followed is like AtRisk, but returns all quotas, in no order.
func (h *history) Followed() []Followed {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.followed
}

// MarshalBinary returns the history.
func (h *history) MarshalBinary() ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := bytes.NewBuffer([]byte{version})
	err := gob.NewEncoder(b).Encode(h.state)
	return b.Bytes(), err
}

// UnmarshalBinary adds a stored history, or another gateway's. Of two tracks for one bucket, the longer stays.
func (h *history) UnmarshalBinary(data []byte) error {
	if len(data) == 0 || data[0] != version {
		return errors.New("the quota history has an unknown version")
	}
	var s state
	if err := gob.NewDecoder(bytes.NewReader(data[1:])).Decode(&s); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.Since.Before(h.Since) {
		h.Since = s.Since
	}
	for b, t := range s.Tracks {
		if own := h.Tracks[b]; own == nil || own.Watched < t.Watched || own.Model == nil && t.Model != nil {
			h.Tracks[b] = t
		}
	}
	h.trimLocked()
	return nil
}
