package quota

import (
	"time"

	"weir/limiter"
)

// MaxFollowed is how many buckets have a forecast, of all quotas together.
const MaxFollowed = 2000

// Renamed begins a Key that replaces one with a secret in it. It sorts before hashes, letters and digits, so a fleet settles on it.
const Renamed = "##"

// Bucket names one key's count in one quota.
type Bucket struct {
	Identity uint64 // of the policy, and of its override if that has its own counts
	Hash     limiter.Key
	Node     string // the gateway that counts it; "" if the fleet does
}

// Reading is what one gateway knows about a bucket.
type Reading struct {
	Bucket
	Was              Bucket // its name until now, if that has changed
	Policy, Override string
	Key              string // safe to show
	Period, Zone     string
	Limit            int64
	Start, End       time.Time // of the current period

	Own    int64 // spent through this gateway
	Total  int64 // spent through all gateways, as far as this one has heard
	Unread bool  // the count is in a store that was not asked or did not answer

	Noticed time.Time // when a request first drew attention to the bucket
	Before  int64     // what was spent before that request

	Variant uint64    // of the policy, with the override that applies to the key
	Seen    time.Time // of a recent request
	Caller  Caller    // of that request
}

// Caller names a customer and its plan, which may give a bucket other numbers than its policy's. Either may be empty.
type Caller struct{ Customer, Plan string }
