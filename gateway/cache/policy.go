package cache

import (
	"time"

	"weir/internal/base/mono"
)

// Policy configures caching for a route, and must not change while in use. The zero value follows RFC 9111 and stores only
// explicitly cacheable responses.
type Policy struct {
	MaxObject int64 // largest body in bytes; 0 means whatever fits

	// TTL is the lifetime of responses with a cacheable status (RFC 9110, section 15.1) but no explicit freshness. If it and Heuristic
	// are 0, they are not stored.
	TTL time.Duration
	// Heuristic replaces a TTL of 0 with this share of the time since Last-Modified, at most a day (RFC 9111, section 4.2.2).
	Heuristic float64

	// StaleWhileRevalidate and StaleIfError (RFC 5861) are defaults for responses that neither set nor forbid them.
	StaleWhileRevalidate, StaleIfError time.Duration

	// StaleUnderLoad is how long after expiry a Loaded query may get a response that does not forbid stale use. A longer stale-if-error
	// extends it.
	StaleUnderLoad time.Duration

	// Tags is the lower-case response field that lists purge tags, separated by spaces or commas. It may be empty.
	Tags string

	Coalesce bool // concurrent misses share one fetch

	// IgnoreClient ignores a request's Cache-Control and Pragma, except no-store and only-if-cached (RFC 9111, section 5.2.1).
	// Untrusted clients could use them to bypass the cache.
	IgnoreClient bool
	// IgnoreCookies says that a request's cookies are no credential, and that a response with Set-Cookie is stored without
	// that field. Otherwise such a response needs no-cache="set-cookie" or private="set-cookie".
	IgnoreCookies bool
}

// A Query is a request as the cache sees it. The caller may change Now and ask again.
type Query struct {
	Request Request // nil only for Begin of a background revalidation
	Key     *Key
	Policy  *Policy // nil disables caching
	Now     mono.Time

	// User finds the request's credentials, and isn't called for a fresh response. If it is nil, Authorization and Cookie count.
	User interface{ Credentials() Credentials }

	Bypass bool // skip the cache: the request has a body, or its key does not describe it
	Loaded bool // the gateway is overloaded; see StaleUnderLoad
	Waited bool // it has waited for a flight
	Alone  bool // do not wait for another flight
}

const (
	maxVariants     = 32 // of a URL; the oldest gives way
	maxVaryFields   = 16 // more: not stored
	maxTags         = 128
	maxTagLength    = 1024
	heuristicLimit  = 24 * time.Hour
	solo            = 10 // seconds for which nobody waits for what turned out not to be for all
	minBody         = 4 << 10
	firstBody       = 1 << 20 // of a longer one of known length, memory is taken as it comes
	smallestFilling = 16 << 20
)
