package loadgen

import (
	"fmt"
	"maps"
	"net/http"
	"time"
)

// maxQuestions bounds the calls of Options.Limits.
const maxQuestions = 30_000

// Limit is a policy that applies to a request, as it stands before the run.
type Limit struct {
	Policy                        string
	Bucket                        string // requests with the same Policy and Bucket share the limit
	Algorithm                     string // as in the configuration
	Limit, Burst, Remaining, Cost float64
	Window                        time.Duration
	Caveat                        string // why the gateway may rightly differ from the model
}

// Allowance is what exact limiters would have done with the requests that were sent.
type Allowance struct {
	Allowed  int                         `json:"allowed"`
	Tenants  map[string]int              `json:"tenants"` // allowed requests
	Policies map[string]*PolicyAllowance `json:"policies"`
}

// PolicyAllowance is one policy's part in an Allowance. A request can be over several limits at once.
type PolicyAllowance struct {
	Buckets   int    `json:"buckets"`
	Applied   int    `json:"applied"`
	OverLimit int    `json:"over_limit"`
	Caveat    string `json:"caveat,omitempty"`
}

// model decides requests beside the gateway. It shares no code with package limiter, so the two can check each other.
type model struct {
	Allowance
	buckets map[flow][]charge
}

// flow is the requests of one caller to one URL.
type flow struct {
	url string
	caller
}

type charge struct {
	*bucket
	cost float64
}

// newModel asks for the limits of every flow.
func newModel(o *Options, targets []*target, callers []caller) (*model, error) {
	if n := len(targets) * len(callers); n > maxQuestions {
		return nil, fmt.Errorf("there are %d combinations of URL, tenant and key, but at most %d can be compared with the policies: use fewer, or omit --admin", n, maxQuestions)
	}
	m := &model{Allowance{Tenants: map[string]int{}, Policies: map[string]*PolicyAllowance{}}, map[flow][]charge{}}
	shared := map[[2]string]*bucket{}
	for _, t := range targets {
		for _, c := range callers {
			header := http.Header{}
			maps.Copy(header, o.Header)
			c.identify(o, header.Set)
			limits, err := o.Limits(o.Method, t.url, header)
			if err != nil {
				return nil, err
			}
			var charges []charge
			for _, l := range limits {
				b := entry(shared, [2]string{l.Policy, l.Bucket})
				if b.policy == nil {
					*b = newBucket(l, entry(m.Policies, l.Policy), time.Now())
				}
				charges = append(charges, charge{b, l.Cost})
			}
			m.buckets[flow{t.name, c}] = charges
		}
	}
	return m, nil
}

// decide charges all of a request's buckets, or none.
func (m *model) decide(f flow, now time.Time) {
	charges, allowed := m.buckets[f], true
	for _, c := range charges {
		c.refill(now)
		c.policy.Applied++
		if c.left < c.cost {
			c.policy.OverLimit++
			allowed = false
		}
	}
	if !allowed {
		return
	}
	for _, c := range charges {
		c.spend(c.cost)
	}
	m.Allowed++
	if f.tenant != "" {
		m.Tenants[f.tenant]++
	}
}

type bucket struct {
	rule   Limit
	policy *PolicyAllowance
	left   float64
	at     time.Time
	log    []spent // of a sliding window, oldest first
}

type spent struct {
	at    time.Time
	units float64
}

func newBucket(l Limit, policy *PolicyAllowance, now time.Time) bucket {
	policy.Buckets++
	policy.Caveat = l.Caveat
	// The time of earlier requests is unknown, so a sliding window counts them as sent just now.
	return bucket{l, policy, l.Remaining, now, []spent{{now, l.Limit - l.Remaining}}}
}

func (b *bucket) refill(now time.Time) {
	switch l := &b.rule; l.Algorithm {
	case "quota":
	case "concurrency":
		b.left = l.Limit
	case "fixed_window":
		if now.UnixNano()/int64(l.Window) != b.at.UnixNano()/int64(l.Window) {
			b.left = l.Limit
		}
	case "sliding_window":
		for ; len(b.log) > 0 && now.Sub(b.log[0].at) >= l.Window; b.log = b.log[1:] {
			b.left += b.log[0].units
		}
	default:
		b.left = min(l.Burst, b.left+l.Limit*float64(now.Sub(b.at))/float64(l.Window))
	}
	b.at = now
}

func (b *bucket) spend(units float64) {
	b.left -= units
	if b.rule.Algorithm != "sliding_window" {
		return
	}
	// Merging close entries bounds the log.
	if last := len(b.log) - 1; last >= 0 && b.at.Sub(b.log[last].at) < b.rule.Window/1000 {
		b.log[last].units += units
	} else {
		b.log = append(b.log, spent{b.at, units})
	}
}
