package analytics

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"
)

const warmUp = 48 * time.Hour // of a subject, before it can be unusual

// state is all that was learned. It is a function of the intervals, settings and marks that learn was given.
type state struct {
	Version   version
	Interval  time.Duration
	By        []string
	Weights   map[Subject]float64 // recent requests of the watched subjects and of the candidates
	Watched   map[Subject]*watched
	Incidents []*incident          // oldest first
	Missing   int64                // incomplete intervals
	Heard     map[string]time.Time // the end of the last interval that each gateway reported
}

// version is equal at gateways that have the same state.
type version struct {
	Seen   int64 // requests in all rows
	End    int64 // of the last interval, in Unix seconds
	Digest uint64
}

// better gives all gateways the same order, in which the state that has seen the most comes first.
func (v version) better(o version) bool {
	return cmp.Or(cmp.Compare(v.Seen, o.Seen), cmp.Compare(v.End, o.End), cmp.Compare(v.Digest, o.Digest)) > 0
}

func newState(interval time.Duration) *state {
	return &state{Interval: interval, Weights: map[Subject]float64{}, Watched: map[Subject]*watched{}, Heard: map[string]time.Time{}}
}

// learn judges an interval and adds it to the series. An incomplete one can only show a rise, and teaches nothing.
func (s *state) learn(in *Interval, set *Settings, marks marks) {
	sums := s.sum(in, set)
	digest := fnv.New64a()
	fmt.Fprint(digest, s.Version.Digest, in.Complete, in.unreached)
	open := s.open()
	for _, subject := range slices.SortedFunc(maps.Keys(s.Watched), Subject.compare) {
		w, counts := s.Watched[subject], sums[subject]
		fmt.Fprint(digest, subject, counts)
		for i, metric := range metrics {
			value, ok := measure(metric, counts)
			if !ok {
				continue
			}
			series, odd := &w.Series[i], false
			band, known := series.band(metric, in.hour(), counts.Requests)
			f := Finding{Subject: subject, Metric: metric, At: in.Start, Value: value, Usual: band.Usual, Low: band.Low, High: band.High}
			switch inc := holding(open, &f); {
			case !known, f.drop() && !in.Complete:
			case inc != nil:
				if odd = f.lasts(set); odd {
					inc.add(f, in)
				}
			case series.begins(&f, in.Complete, set) && w.Learned >= warmUp && !(f.drop() && in.unreached) && !marks.cover(&f, set):
				s.place(&f, open).add(f, in)
				odd, open = true, s.open()
			}
			if fmt.Fprint(digest, odd); in.Complete {
				series.History.Add(in.hour(), value, odd)
			}
		}
		if in.Complete {
			w.Learned += s.Interval
		}
		if w.Demand != nil {
			w.Demand.add(in, float64(counts.Requests+counts.Refused))
		}
	}
	for _, inc := range open {
		inc.review(in, set)
	}
	s.trim()
	if !in.Complete {
		s.Missing++
	}
	s.Version.End, s.Version.Digest = in.End.Unix(), digest.Sum64()
}
