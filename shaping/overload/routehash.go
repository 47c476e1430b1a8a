package overload

import "hash/crc32"

// errorBit is set in the hash of a route's error responses, and in no route's own.
const errorBit = 1 << 30

// RouteHash identifies a route by its name, and is never 0. Gateways exchange it, so it must never change.
func RouteHash(name string) uint32 { return max(1, crc32.ChecksumIEEE([]byte(name))%errorBit) }

// ErrorsOf returns the 31-bit hash under which a route's error responses are learned. Most errors are answered before the
// application's queue, so they would make the route look prompt.
func ErrorsOf(route uint32) uint32 { return route | errorBit }

// GroupHash identifies a path group as RouteHash does a route.
func GroupHash(id uint32) uint32 { return max(1, id%errorBit) }
