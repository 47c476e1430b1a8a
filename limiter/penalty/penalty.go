// Package penalty remembers which keys have exceeded a limit, and how long each stays refused.
//
// It does no I/O and reads no clock. A gateway has one [Table], in which requests look up their keys. The table's owner saves it,
// and sends the changes of a [Feed] to the other gateways.
//
// # Sharing
//
// Each gateway imposes and lifts penalties by itself. A key's record has a version, which is the time of its last change, and
// always above the version that it replaces. The highest version wins, so records may arrive twice, late or from an old disk.
// A lifted penalty leaves a record for as long as the penalty would have been remembered.
//
// Two gateways that refuse the same key at once impose the same penalty, because both count from the same earlier record.
//
// # Memory
//
// A full table forgets the repeats of keys whose penalty has ended. It never drops an active penalty: it imposes no new one instead.
package penalty

import "time"

// Time is in Unix microseconds.
type Time int64

// TimeOf converts a wall time.
func TimeOf(t time.Time) Time { return Time(t.UnixMicro()) }

// Wall is the reverse of TimeOf.
func (t Time) Wall() time.Time { return time.UnixMicro(int64(t)) }

// Add returns t+d, rounded up.
func (t Time) Add(d time.Duration) Time { return t + Time((d+time.Microsecond-1)/time.Microsecond) }

// Sub returns t-u.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t-u) * time.Microsecond }

// Key is the hash of a client's values, as in package limiter.
type Key struct{ Hi, Lo uint64 }

// ID identifies a key's record.
type ID struct {
	Policy string
	Shadow bool // The policy was in shadow mode, so the record means nothing once the policy is enforced.
	Key    Key
}

// Record is a key's latest penalty. It is saved and sent to other gateways, so its fields must stay.
type Record struct {
	ID
	Name    string // This is the key as people see it.
	Scope   string // It is the policy's: local, cluster or strict.
	Strikes int    // It counts the key's penalties in a row, and is 0 after a lift.
	Since   Time
	Until   Time
	RetryAt Time // The limit itself admits the key again at this time, which may be after Until.
	Forget  Time // The next penalty counts as a repeat until this time.
	Version Time
}

// IsActive reports whether the key is refused.
func (r *Record) IsActive(now Time) bool { return r.Strikes > 0 && now < r.Until }

// RetryAfter returns how long the key must wait until a request can pass.
func (r *Record) RetryAfter(now Time) time.Duration { return max(r.Until, r.RetryAt).Sub(now) }

// bytes is the memory of a record, with its slot in a map that has just grown.
func (r *Record) bytes() int64 { return 272 + int64(len(r.Name)+len(r.Policy)) }

// Rule is a policy's penalty.
type Rule struct {
	Names    []string // The policy's name comes first, and then its former names.
	Shadow   bool
	Scope    string
	For, Max time.Duration
}

// length returns how long a key's nth penalty in a row lasts.
func (r *Rule) length(strikes int) time.Duration {
	length := r.For
	for ; strikes > 1 && length < r.Max; strikes-- {
		length *= 2
	}
	return min(length, r.Max)
}

// Offense is a request that its limit has refused.
type Offense struct {
	Key   Key
	Name  string
	Retry time.Duration // The limit admits the key again after this time.
}
