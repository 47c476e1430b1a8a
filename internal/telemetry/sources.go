package telemetry

import (
	"time"

	"weir/balancer"
	"weir/limiter"
	"weir/shaping"
)

// Sources are called at every scrape, and must be fast and safe for concurrent use. Any may be nil. If one panics, only its own metrics
// are lost.
type Sources struct {
	Pools            func() []balancer.PoolStats
	Limiters         func() []LimiterStats
	LimiterMemory    func() (used, most int64)  // bytes
	RequestMemory    func() (held, limit int64) // bytes
	Tokens           func() (stats TokenStats, ok bool)
	Auth             func() []AuthSourceStats
	Plans            func() PlanStats
	Blocks           func() BlockStats
	Penalties        func() PenaltyStats
	Cluster          func() (stats ClusterStats, ok bool)
	Store            func() (stats StoreStats, ok bool)
	Control          func() ControlStats
	Cache            func() (stats CacheStats, ok bool)
	Gates            func() []GateStats
	Demands          func() []DemandStats
	Pauses           func() []PauseStats
	ImpatientRoutes  func() []string
	Permits          func() []PermitStats
	Load             func() (stats LoadStats, ok bool)
	Pacings          func() []PacingStats
	PacingOverrides  func() []OverrideStats
	Sinks            func() []SinkStats
	Alerts           func() map[string]int // firing, by kind
	Usage            func() UsageStats
	Analytics        func() AnalyticsStats
	Switches         func() []SwitchStats
	Connections      func() []ListenerStats
	Certificates     func() []CertExpiry
	Config           func() ConfigInfo
	AccessLogDropped func() uint64
}

// LimiterStats describes a policy's limiter. Decisions are exported from its [PolicyCell] instead, which knows the mode.
type LimiterStats struct {
	Name   string  // of the policy
	Factor float64 // an adaptive limit's multiplier, else 0
	// For a Shared limit, the worst possible and the largest observed overshoot, in units.
	Shared          bool
	MayExceed, Seen float64
	limiter.Stats
}

// TokenStats counts JWT verifications.
type TokenStats struct {
	Keys               int
	Good, Bad, Checked uint64 // cached as valid, cached as invalid, verified anew
	RefreshFailures    uint64
	Stale              bool // the last attempt to load keys failed
}

// AuthSourceStats describes something that routes with auth depend on.
type AuthSourceStats struct {
	Kind     string // issuer, htpasswd or forward
	Name     string // of the issuer; or the file, or the URL without its query
	Failures uint64
	Error    string // why the last attempt failed; empty if it did not
	Outcome  string // what that means for requests, in words
	Refuses  bool   // all requests that depend on it are refused
}

// PlanStats describes what customers don't get of their plans.
type PlanStats struct {
	Missing    map[string]int // customers, by a plan that the file lacks
	IdleLimits int            // of plans, for policies that don't exist
}

// PenaltyStats counts the penalties that a gateway knows.
type PenaltyStats struct {
	Active  map[string]int // by policy
	Dropped uint64         // for lack of memory
}

// BlockStats counts the blocks that have not ended.
type BlockStats struct{ Active, Inactive int }

// ListenerStats counts a listener's connections. The reasons in Refused must come from a fixed list.
type ListenerStats struct {
	Name     string
	Open     int64
	Accepted uint64
	Refused  map[string]uint64
	HTTP3    *HTTP3Stats // nil without HTTP/3
}

// HTTP3Stats is HTTP/3's part of a listener's work.
type HTTP3Stats struct {
	Open     int
	Requests uint64
	Retries  uint64
}

// CertExpiry is when a certificate expires. Name is its file or host name.
type CertExpiry struct {
	Name     string
	NotAfter time.Time
	Lifetime time.Duration // of its whole validity; 0 if it is unknown
}

// ConfigInfo describes the active configuration and the last reload attempt, or else the start of the process.
type ConfigInfo struct {
	Hash       string
	ReloadOK   bool
	ReloadedAt time.Time

	ReloadError string // It says why the last reload failed.
}

// ClusterStats is this gateway's view of the cluster.
type ClusterStats struct {
	Alive, Suspect, Dead, Left int // nodes; this one is alive
	Share                      float64
	HotKeys                    int
	SentBytes, ReceivedBytes   uint64 // on the wire
	SentFrames, ReceivedFrames uint64
	Dropped                    uint64 // frames
	NamesTaken                 uint64 // announcements of a living member's name with another address
	Refused                    uint64 // announcements of nodes that may not join
	OwnerWaits, OwnerTimeouts  uint64 // requests that waited for their key's owner, and those that got no answer in time
	OwnerRecords               uint64 // records about keys that were sent to other gateways
	LateDecisions              uint64 // decisions of shared limits without the answer of another gateway
	CountWaits, CountRetries   uint64 // requests that waited for a shared count, and those then told to retry
	CountSilent                int    // members that exchange no counts
	Lag                        []PeerLag
}

// PeerLag is the age of another node's latest report.
type PeerLag struct {
	Node string
	Lag  time.Duration
}

// ControlStats is this gateway's view of the control store.
type ControlStats struct {
	Backend                          string
	Up, Rewound, FileOK, Leader      bool
	Revision, Applied                uint64
	Misfits, Entries, Records, Bytes int
	MisfitKeys                       []string  // a bounded number of them
	Trimmed                          time.Time // zero if never
}

// CacheStats describes the response cache.
type CacheStats struct {
	Entries                            int
	Bytes, MaxBytes, Filling, Lent     int64
	Stored, Freshened, Evicted, Purged int64
	Untold                             int64
	Refused                            map[string]int64 // by reason
}

// StoreStats counts the Redis calls of strict policies.
type StoreStats struct {
	Up                     bool
	Calls, Failed, Dropped uint64 // all calls, unanswered calls, unwritten corrections
	Bounds                 []time.Duration
	Latency                []uint64 // calls per bucket of Bounds, plus one bucket for slower calls
	LatencySum             time.Duration
	Losses                 uint64 // times that a server had lost its data
}

// DemandStats is how many permits a pool's traffic needs.
type DemandStats struct {
	Pool     string
	Permits  float64
	Forecast *float64 // peak of the next ten minutes; nil without a history
}

// GateStats describes a pool's seats and queue.
type GateStats struct {
	Pool string
	shaping.GateStats
}

// PauseStats describes a pool that obeys its servers' 429.
type PauseStats struct {
	Pool   string
	Pauses uint64
	Left   time.Duration // of the running pause
}

// LoadStats describes load, shedding and degraded features.
type LoadStats struct {
	Level    float64 // the highest load of the gateway or any pool
	Node     shaping.Load
	Pools    []PoolLoad
	Features []string // features that load can turn off
	Off      []string // features that are off now
}

// SwitchStats describes a switch.
type SwitchStats struct {
	Name     string
	Share    float64 // of callers that have it on now
	Degraded bool    // load has turned it off
}

// PoolLoad is a pool's load. Shed counts its requests shed for either the pool's or the gateway's load.
type PoolLoad struct {
	Pool string
	shaping.Load
	Shed [shaping.Bands]uint64
}

// OverrideStats is one direction of a shaping rule's override.
type OverrideStats struct {
	Rule, Direction, Name string
	Bytes                 uint64
	BusyFlows             int
}

// PacingStats is one direction of a shaping rule.
type PacingStats struct {
	Rule, Direction string
	shaping.PacersStats
}
