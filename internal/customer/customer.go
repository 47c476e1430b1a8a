// Package customer knows a gateway's customers and their API keys. It does no I/O and reads no clock.
package customer

import "time"

// Customer is somebody who calls the API and pays for it. It is immutable: a change makes a new value.
type Customer struct {
	Name      string
	Plan      string // "": none
	Suspended bool
	Limits    []Limit  // its own, which come before the plan's
	History   []Period // oldest first; empty if the plan has never been another
}

// Limit is a customer's own limit for one policy.
type Limit struct {
	Policy string
	Limit  int64
	Burst  int64     // 0: as Limit
	Until  time.Time // zero: for ever
}

// Period says which plan a customer had, from a moment until the next period.
type Period struct {
	From time.Time
	Plan string // "": none, or the customer was deleted
}
