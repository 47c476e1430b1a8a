// Package cache is an in-memory shared HTTP cache (RFC 9111).
//
// # Use
//
// [Cache.Lookup] decides how to handle a request. A Hit is an [Answer] that is ready to send. A Miss comes with a [Flight]: pass it
// the response head with Begin and the body with Fill, then Commit or Abort. For Revalidate, send the flight's conditions instead
// of the client's. If the upstream fails, Rescue may supply a stale response. For Stale, send the answer and run its flight, if
// any, in the background.
//
// Time is an argument. Age and freshness use the monotonic clock; the wall clock only interprets a response's dates on arrival. The
// time since Lookup counts towards the age (RFC 9111, section 4.2.3).
//
// # Storage
//
// Each [Key] maps to a resource, which lists its Vary variants, newest first. Lookups use a seeded 64-bit hash and compare the
// whole key, so colliding keys only replace each other. Resources and variants are immutable, so an answer stays valid after a
// purge or eviction. Its memory then counts only if it was lent; see [Answer.Lend].
//
// An eighth of MaxSize, or up to half in small caches, is for bodies being received. The rest holds stored responses, including
// keys, heads, tags and estimated overhead. Admission uses W-TinyLFU (github.com/maypok86/otter), so a flood of one-off URLs evicts
// little. A body that does not fit is forwarded without being stored.
//
// # Coalescing
//
// With Coalesce, requests with the same key and Vary values wait for the first one, then look up again. If it aborts, one of them
// takes over. Authenticated and anonymous requests never wait for each other. If the response cannot be shared, waiters proceed at
// once and the key is not coalesced for ten seconds. HEAD, no-cache, and conditional or range requests that miss are never
// coalesced. A request with a cookie or credentials is coalesced only if its key has had a shareable response.
//
// # Purging
//
// A purge or unsafe request removes matching responses, and keeps matching flights from storing theirs. URLs and tags have indexes,
// which count towards the stored size. A prefix purge scans all keys. The last 256 prefix and tag purges are remembered for flights
// that began earlier.
//
// # Where RFC 9111 leaves a choice
//
//   - A response without explicit freshness needs Policy.TTL or Policy.Heuristic, and a cacheable status.
//   - If neither the key nor Vary includes one of the request's [Credentials], the response needs public or s-maxage. If that
//     credential is a cookie, an explicit lifetime also suffices for images, fonts, CSS and JavaScript.
//   - A response that arrives stale is stored only if it may be served stale, or is explicitly stale and has a validator.
//   - The policy's stale periods only extend a lifetime, and a lifetime of zero counts only for a 2xx response. A response's own
//     stale-while-revalidate and stale-if-error need a 2xx status or a lifetime, which may be zero.
//   - A response with no-cache or a lifetime of zero is not stored if the request had a cookie or credentials that it doesn't vary by.
//   - An error other than 404 and 410 does not replace the response that is being revalidated, unless that is such an error too.
//   - The first value of a repeated directive wins. A non-numeric value means stale.
//   - no-cache and private with field names exclude only those fields.
//   - Endless bodies are not stored. Statuses about the request (400, 416, 431 and the like) are not stored and evict nothing.
//   - A purged response is neither revived by a 304 nor served after an error.
//   - RateLimit, X-RateLimit-* and Weir-* fields belong to one client and are not stored.
//   - A response with Set-Cookie is not stored, even if it is public; see Policy.IgnoreCookies. That field is never stored.
//   - s-maxage allows stale use only through the response's own stale-while-revalidate and stale-if-error. must-revalidate,
//     proxy-revalidate and no-cache allow none.
//   - A request for several ranges gets the whole body.
//   - 304 and HEAD responses don't update fields that describe the body, such as Content-Type.
//   - If-Match and If-Unmodified-Since go to the origin.
//   - On a miss, conditions and ranges are forwarded unchanged. A resulting 304 or 206 is not stored.
//
// # What this package does not do
//
// It does no I/O, transforms no bodies, tells no peers of purges and does not survive a restart. It stores no partial responses,
// POST responses or trailers. It ignores request fields outside Vary and the key. Responses may not age while the machine is
// suspended.
package cache
