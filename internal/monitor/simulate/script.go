package simulate

import (
	"cmp"
	"math"
	"slices"
	"time"

	"weir/gateway/policy"
	"weir/gateway/policy/traffic"
	"weir/internal/base/mono"
	"weir/limiter"
)

// MaxReplayed bounds the requests that [Try] replays, and the runs that are worth giving it.
const MaxReplayed = 200_000

const (
	minPerKey = 512 // keys are sampled before fewer of their requests are replayed
	minScaled = 16  // requests that fit a scaled limit; with fewer, rounding decides too much
	maxUnits  = 1e15
)

// recordedKey is the traffic of one bucket at all gateways.
type recordedKey struct {
	KeyEffect
	id       traffic.ID
	variant  int           // of the policy's limits
	runs     []traffic.Run // in Unix nanoseconds
	observed int64

	every     int64   // one request in so many is replayed, against a limit that is as much smaller
	weight    float64 // requests that a replayed one stands for
	now, then float64 // refusals
}

// join merges the excerpts by key, and thins them until they fit a replay. from is in Unix nanoseconds.
func join(p policy.Recorded, excerpts []traffic.Excerpt, c *Coverage) (keys []*recordedKey, from int64) {
	byID, shift, latest, merged := map[traffic.ID]*recordedKey{}, uint32(0), int64(0), false
	from = math.MaxInt64
	for _, e := range excerpts {
		shift, from, latest = max(shift, e.Shift), min(from, e.Epoch+int64(e.From)), max(latest, e.Epoch+int64(e.From))
		if e.Missed {
			c.Lacks("Some requests are missing, because admin.recording was full.")
		}
		for _, t := range e.Tracks {
			k := byID[t.ID]
			if k == nil {
				variant, known := p.Index[t.ID.Variant]
				if !known {
					c.Lacks("Requests under an override that has since changed are replayed with the policy's default limit.")
				}
				k = &recordedKey{KeyEffect: KeyEffect{Key: t.Name}, id: t.ID, variant: variant}
				byID[t.ID], keys = k, append(keys, k)
			}
			for _, r := range t.Runs {
				r.First, r.Last = r.First+mono.Time(e.Epoch), r.Last+mono.Time(e.Epoch)
				k.runs, k.Requests, k.observed = append(k.runs, r), k.Requests+int64(r.Count), k.observed+int64(r.Refused)
				merged = merged || r.Last > r.First
			}
		}
	}
	if late := time.Duration(latest - from); late > time.Minute {
		c.Lacks("One gateway's recording is missing the first %.0f min.", late.Minutes())
	}
	for perKey := int64(MaxReplayed); shift < 64; {
		keys = slices.DeleteFunc(keys, func(k *recordedKey) bool { return !k.id.Sampled(shift) || k.Requests == 0 })
		var total int64
		for _, k := range keys {
			for k.every = 1; k.Requests/k.every > perKey; {
				k.every *= 2
			}
			total += k.Requests / k.every
		}
		if total <= MaxReplayed {
			break
		} else if perKey/2 >= minPerKey {
			perKey /= 2
		} else {
			shift++
		}
	}
	if merged || slices.ContainsFunc(keys, func(k *recordedKey) bool { return k.every > 1 }) {
		c.Lacks("The busiest keys are replayed at a lower resolution, which hides their short bursts.")
	}
	if c.Keys, c.KeyShare = len(keys), math.Ldexp(1, -int(shift)); shift > 0 {
		c.Lacks("The numbers are based on a sample of one in %.0f keys, which may not include the busiest keys.", 1/c.KeyShare)
	}
	return keys, from
}

// script is a Recording made from runs. Each request has its own Ask, whose Sender is an index of keys.
type script struct {
	Recording
	keys   []*recordedKey
	scales []scale // one for each of Recording.Limits
}

type scale struct {
	variant int
	every   int64
	cost    int64 // of a usual request, rounded up to a power of two; 0 if every is 1
}

// newScript spreads each run's requests evenly over its time. Asks[i] stands for what keys[i] had spent before.
func newScript(keys []*recordedKey, until int64) *script {
	s := &script{Recording: Recording{Asks: make([]Ask, len(keys)), maxRetries: 5 * MaxReplayed}, keys: keys}
	limits := map[scale]int{}
	for sender, k := range keys {
		slices.SortStableFunc(k.runs, func(a, b traffic.Run) int { return cmp.Compare(a.First, b.First) })
		var units, allExtra, allHeld float64
		for i := range k.runs {
			r := &k.runs[i]
			r.Held += float64(max(0, r.Open)) * float64(max(0, until-int64(r.Last)))
			units, allExtra, allHeld = units+r.Units, allExtra+r.Extra, allHeld+r.Held
		}
		admitted := float64(max(1, k.Requests-k.observed))
		sc := scale{variant: k.variant, every: k.every}
		if k.every > 1 {
			sc.cost = int64(math.Exp2(math.Ceil(math.Log2(min(max(1, units/float64(k.Requests)), maxUnits)))))
		}
		if _, known := limits[sc]; !known {
			limits[sc], s.scales = len(s.scales), append(s.scales, sc)
		}
		step := policy.Step{Limit: limits[sc], Key: limiter.Key{Lo: k.id.Key}}
		s.Asks[sender] = Ask{sender, []policy.Step{step}}
		s.Requests = append(s.Requests, Request{At: int64(k.runs[0].First), Ask: int32(sender)})

		var upFront, settled remainder
		next, before := k.every/2, len(s.Asks)
		for _, r := range k.runs {
			extra, held := allExtra/admitted, allHeld/admitted // a refused request would have ended like the key's others
			if n := float64(r.Count - r.Refused); n > 0 {
				extra, held = r.Extra/n, r.Held/n
			}
			cost, gap := r.Units/float64(r.Count), float64(r.Last-r.First)/float64(max(1, r.Count-1))
			for ; next < int64(r.Count); next += k.every {
				step.Units, step.Settled = upFront.round(cost), settled.round(cost+extra)
				s.Requests = append(s.Requests, Request{At: int64(r.First) + int64(gap*float64(next)), Duration: time.Duration(held), Ask: int32(len(s.Asks))})
				s.Asks = append(s.Asks, Ask{sender, []policy.Step{step}})
			}
			next -= int64(r.Count)
		}
		k.weight = float64(k.Requests) / float64(len(s.Asks)-before)
	}
	s.sort()
	return s
}

// remainder rounds a series of amounts so that their sum stays right.
type remainder float64

func (r *remainder) round(x float64) int64 {
	x = min(max(0, x), maxUnits) + float64(*r)
	whole := math.Floor(x + 0.5)
	*r = remainder(x - whole)
	return int64(whole)
}

// requests yields the recorded requests with their keys.
func (s *script) requests(yield func(Request, *recordedKey) bool) {
	for _, r := range s.Requests {
		if int(r.Ask) >= len(s.keys) && !yield(r, s.keys[s.Asks[r.Ask].Sender]) {
			return
		}
	}
}

// refusals replays the script with the limits enforced, and says for each Ask whether it was refused.
func (s *script) refusals(limits []policy.Limit) ([]bool, error) {
	rec := s.Recording
	for _, sc := range s.scales {
		l := limits[sc.variant]
		l.Soft, l.Spec = false, sc.apply(l.Spec)
		rec.Limits = append(rec.Limits, l)
	}
	switch spec := limits[0].Spec; {
	case spec.Algorithm == limiter.Concurrency: // fewer requests fill the same seats if they stay longer
		rec.Requests = slices.Clone(rec.Requests)
		for i, r := range rec.Requests {
			rec.Requests[i].Duration = time.Duration(min(float64(r.Duration)*float64(s.keys[s.Asks[r.Ask].Sender].every), maxUnits))
		}
	case spec.Algorithm == limiter.Quota || spec.Rate.Per > time.Minute: // earlier spending still counts
		for i, k := range s.keys {
			step := &s.Asks[i].Steps[0]
			step.Units = min(max(0, k.runs[0].Used)/k.every, rec.Limits[step.Limit].Spec.Rate.Burst)
			step.Settled = step.Units
		}
	}
	refused := make([]bool, len(s.Asks))
	_, err := rec.replay(1, nil, func(r *Request, _ int) { refused[r.Ask] = true })
	return refused, err
}

// apply divides a limit by sc.every. A limit that would get too small keeps its rate over a longer time.
func (sc scale) apply(s limiter.Spec) limiter.Spec {
	if sc.every == 1 || s.Algorithm == limiter.Concurrency {
		return s
	}
	out := scaled(s, 1/float64(sc.every))
	if hasRate(s) {
		out.Rate.Burst = max(out.Rate.Burst, min(s.Rate.Burst, minScaled*sc.cost))
	}
	if hasRate(s) && !hasBurst(s) {
		out.Rate.N = out.Rate.Burst
		out.Rate.Per = time.Duration(min(float64(s.Rate.Per)*float64(out.Rate.N)*float64(sc.every)/float64(s.Rate.N), 1e17))
	}
	if out.Validate() != nil {
		return scaled(s, 1/float64(sc.every))
	}
	return out
}
