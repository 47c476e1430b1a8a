package gateway

import "strconv"

// hopsField counts the weir gateways that a request has passed. Via could, but servers stop compressing for requests that have it.
const hopsField = "weir-hops"

// maxHops is how many gateways may stand in a row. A request that has passed so many is going round in a loop.
const maxHops = 9

var looping = Verdict{Reason: Loop, Detail: "the request has passed weir 9 times: an endpoint of this route leads back to the gateway"}

// parseHops returns what a Weir-Hops field counts; 0 if it is not one of ours.
func parseHops(v string) uint8 {
	if len(v) != 1 || v[0]-'0' > maxHops {
		return 0
	}
	return v[0] - '0'
}

// maxForwards returns how many more proxies an OPTIONS request may pass, if it says so (RFC 9110, section 7.6.2).
func (x *Exchange) maxForwards() (n uint64, ok bool) {
	v, ok := x.car.Field("max-forwards")
	if !ok || x.car.Method() != "OPTIONS" {
		return 0, false
	}
	n, err := strconv.ParseUint(v, 10, 64)
	return n, err == nil
}

// appendVia appends the gateway's Via field to a message that it received by that HTTP version.
func appendVia(b []byte, http2 bool, minor uint8) []byte {
	if http2 {
		return append(b, "Via: 2 weir\r\n"...)
	}
	return append(append(append(b, "Via: 1."...), '0'+minor), " weir\r\n"...)
}
