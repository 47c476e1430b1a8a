package permits

import (
	"cmp"
	"errors"
	"math"
	"time"

	"weir/shaping"
	"weir/shaping/overload"
	"weir/shaping/predict"
	"weir/shaping/work"
)

// MaxLimit is the most permits that a pool can have.
const MaxLimit = math.MaxInt32 - 1

// Settings is what the coordinator needs to know about a pool. Members send theirs, so it need not have the pool itself.
type Settings struct {
	Servers string `json:"servers"` // identifies the configured endpoints, by which a renamed pool is recognized

	Limit       int           `json:"limit"`        // permits for the fleet; the upper bound if Adaptive
	PerEndpoint int           `json:"per_endpoint"` // the most requests that one endpoint should have; 0 is any number
	MaxLength   int           `json:"max_length"`
	MaxWait     time.Duration `json:"max_wait"`
	Aging       time.Duration `json:"aging"`
	ShareTime   bool          `json:"share_time"`

	Adaptive bool                    `json:"adaptive"`
	Tuning   shaping.EstimatorConfig `json:"tuning"`
	Floor    int                     `json:"floor"` // see shaping.GateConfig

	// Release f0d251f ignores these fields. It compares Tuning and Floor, so those keep the values that it would send.
	TestLength int  `json:"test_length,omitzero"`  // queue length during a test; only release c18e349 reads it
	Uncapped   bool `json:"uncapped,omitzero"`     // Limit replaces Tuning.Max
	MinIsFloor bool `json:"min_is_floor,omitzero"` // Tuning.Min replaces Floor

	// Release c18e349 ignores these fields. It compares MaxLength, so that keeps the value that it would send.
	Length   int           `json:"length,omitzero"`    // replaces MaxLength
	LongWait time.Duration `json:"long_wait,omitzero"` // see shaping.GateConfig
	ByGroup  bool          `json:"by_group,omitzero"`  // true for an adaptive limit; only 0.9.0 reads it

	Signals shaping.LoadConfig `json:"signals"`
	Shed    shaping.ShedConfig `json:"shed"` // with Rate 0, nothing is shed
}

func (s *Settings) validate() error {
	if s.Limit < 1 || s.Limit > MaxLimit || s.length() < 0 || s.MaxWait < 0 || s.Aging < 0 {
		return errors.New("permits: invalid pool size")
	}
	if s.Adaptive {
		return s.tuning().Validate()
	}
	return nil
}

// tuning returns the configuration of the estimator.
func (s *Settings) tuning() shaping.EstimatorConfig {
	t := s.Tuning
	if s.Uncapped {
		t.Max = s.Limit
	}
	return t
}

func (s *Settings) length() int { return cmp.Or(s.Length, s.MaxLength) }

func (s *Settings) floor() int {
	if s.MinIsFloor {
		return s.Tuning.Min
	}
	return s.Floor
}

// gate returns the configuration of a member's gate, without an estimator.
func (s *Settings) gate() shaping.GateConfig {
	return shaping.GateConfig{
		Limit:     s.Limit,
		MaxLength: s.length(),
		MaxWait:   s.MaxWait,
		Aging:     s.Aging,
		Floor:     s.floor(),
		LongWait:  s.LongWait,
		ShareTime: s.ShareTime,
		Reserve:   true,
	}
}

// queue returns that of the fleet's queue. Even a pool without a queue needs one, where requests wait for permits to be recalled.
func (s *Settings) queue() shaping.GateConfig {
	conf := s.gate()
	conf.MaxLength = cmp.Or(s.length(), shaping.LeaseQueue)
	return conf
}

// Load is what a member measures of a pool by itself.
type Load struct {
	Shed      [shaping.Bands]uint64 `json:"shed"`                // requests that its shedder has picked, ever
	Offered   [shaping.Bands]uint64 `json:"offered,omitzero"`    // see shaping.Shedder.Offered
	Usable    int                   `json:"usable"`              // endpoints that can take requests; 0 if that is not known
	Stranded  int                   `json:"stranded,omitzero"`   // its requests in flight at the other endpoints
	Endpoints *float64              `json:"endpoints,omitempty"` // the utilization that they report; nil if it is not known
	Work      work.Summary          `json:"work"`

	ShortWait   bool                       `json:"short_wait,omitzero"`     // see shaping.ShortWait.All
	ShortWaitOf *uint64                    `json:"short_wait_of,omitempty"` // see shaping.ShortWait.Client
	Preemptible [shaping.Bands]Preemptible `json:"preemptible,omitzero"`
}

// Summary is the state of a pool in the whole fleet. It is immutable.
type Summary struct {
	Coordinator string `json:"coordinator"`
	Gateways    int    `json:"gateways"`
	Learning    bool   `json:"learning,omitempty"` // the coordinator is new, and waits for members

	Limit     int                `json:"limit"`
	Free      int                `json:"free,omitzero"` // the permits that no member holds
	Running   int                `json:"running,omitzero"`
	Waiting   int                `json:"waiting,omitzero"`
	Depth     [shaping.Bands]int `json:"depth,omitzero"`
	MaxLength int                `json:"max_length"`
	Delay     time.Duration      `json:"delay,omitzero"`   // see shaping.Gate.Delay
	Backlog   float64            `json:"backlog,omitzero"` // the reading of shaping.QueueDelay
	Pace      time.Duration      `json:"pace,omitzero"`    // see shaping.Dispatcher.Pace
	Hold      time.Duration      `json:"hold,omitzero"`    // see shaping.Dispatcher.HoldTime

	LongWait    bool    `json:"long_wait,omitzero"`      // whether the long wait applies
	ShortWaitOf *uint64 `json:"short_wait_of,omitempty"` // the only client that it does not apply to
	NoCritical  bool    `json:"no_critical,omitempty"`   // no critical request holds a permit

	Tolerance shaping.Tolerance `json:"tolerance,omitzero"`

	Shedding     shaping.ShedStats       `json:"shedding,omitzero"`
	Crowding     [shaping.Bands][]uint64 `json:"crowding,omitzero"` // see shaping.Dispatcher.Crowding
	ManyCrowding [shaping.Bands]bool     `json:"many_crowding,omitzero"`
	Work         work.Summary            `json:"work,omitzero"`

	Overload overload.Status `json:"overload,omitzero"` // zero if the limit is fixed
	ByGroup  bool            `json:"by_group,omitzero"` // whether members should report path groups
	Spare    int             `json:"spare,omitzero"`    // requests of exempt routes that each gateway may run without a permit

	Learned  shaping.Learned `json:"learned,omitzero"`
	Forecast predict.View    `json:"forecast,omitzero"`
	Need     predict.Need    `json:"need,omitzero"` // the latest measurement for forecasts

	// Gateways that don't share as they should.
	Absent    []string `json:"absent,omitempty"`    // they don't reach the coordinator
	Local     []string `json:"local,omitempty"`     // they have the pool with local scope
	Renamed   []string `json:"renamed,omitempty"`   // they have its servers only in a pool of another name
	Differing []string `json:"differing,omitempty"` // their settings for it are not the active ones
}
