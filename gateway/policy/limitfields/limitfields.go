// Package limitfields combines the gateway's rate limit headers with those that the application has sent, so that a response has
// each header once. It works on heads that the gateway has built.
package limitfields

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/net/http1"
)

// Legacy describes the gateway's tightest limit, for the X-RateLimit headers.
type Legacy struct {
	Limit     int64
	Remaining int64         // in units
	Requests  int64         // how many more requests like this one the limit admits
	Renews    bool          // Without it, no reset is sent.
	Reset     time.Duration // counted from Decided
	Decided   time.Time     // It is needed only for Unix.
	Unix      bool          // The reset is sent as Unix time, not as seconds.
}

const (
	limitName     = "X-RateLimit-Limit"
	remainingName = "X-RateLimit-Remaining"
	resetName     = "X-RateLimit-Reset"
)

// AddTo gives h one set of X-RateLimit headers. It keeps the application's if they have no more requests left than l. It never
// mixes the two sets, because the three numbers must describe the same limit.
func (l *Legacy) AddTo(h *http1.Head) {
	limit := take(h, "x-ratelimit-limit")
	remaining := take(h, "x-ratelimit-remaining")
	reset := take(h, "x-ratelimit-reset")
	if left, ok := firstNumber(remaining); !ok || left > float64(l.Requests) {
		take(h, "x-ratelimit-used") // It would contradict the other numbers.
		l.addOwn(h)
		if h.Status >= http.StatusBadRequest {
			DelayReset(h, retryAfter(h), l.Unix)
		}
		return
	}
	if limit != nil {
		h.Add(limitName, limit[0])
	}
	h.Add(remainingName, remaining[0])
	if n, ok := firstNumber(reset); ok {
		h.AddInt(resetName, convertReset(n, l.Unix, time.Now()))
	} else if reset != nil {
		h.Add(resetName, reset[0])
	}
}

func (l *Legacy) addOwn(h *http1.Head) {
	h.AddInt(limitName, l.Limit)
	h.AddInt(remainingName, l.Remaining)
	switch {
	case !l.Renews:
	case l.Unix:
		// Without the tolerance, clock error could round a window's exact end up to the next second.
		const tolerance = time.Millisecond
		h.AddInt(resetName, l.Decided.Add(l.Reset-tolerance).Unix()+1)
	default:
		h.AddInt(resetName, int64((l.Reset+time.Second-1)/time.Second))
	}
}

// DelayReset moves h's X-RateLimit-Reset to so many seconds from now, if it is earlier. Some clients wait for that header instead
// of Retry-After.
func DelayReset(h *http1.Head, seconds int64, unix bool) {
	i := h.Next("x-ratelimit-reset", 0)
	if i < 0 || seconds <= 0 {
		return
	}
	earliest := convertReset(float64(seconds), unix, time.Now())
	if reset, err := strconv.ParseInt(http1.View(h.Value(i)), 10, 64); err == nil && reset < earliest {
		h.Remove(i)
		h.AddInt(resetName, earliest)
	}
}

// retryAfter returns the seconds in h's Retry-After, or 0.
func retryAfter(h *http1.Head) int64 {
	value, _ := h.Lookup("retry-after")
	wait, _ := http1.ParseRetryAfter(http1.View(value), time.Now())
	return int64((wait + time.Second - 1) / time.Second)
}

// take removes the fields of a lower-case name from h, and returns their values.
func take(h *http1.Head, name string) (values []string) {
	for i := h.Next(name, 0); i >= 0; i = h.Next(name, i) {
		values = append(values, string(h.Value(i)))
		h.Remove(i)
	}
	return values
}

// maxNumber keeps a header's number within an int64.
const maxNumber = 1e18

func firstNumber(values []string) (float64, bool) {
	if values == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(values[0], 64)
	return n, err == nil && n >= 0 && n <= maxNumber
}

// An application's reset is a Unix time if it is at least this large. Both numbers stand for a day in 2001.
const (
	minUnixSeconds = 1e9
	minUnixMillis  = 1e12
)

// convertReset returns an application's reset in the gateway's format, so that clients see only one format.
func convertReset(reset float64, unix bool, now time.Time) int64 {
	if reset >= minUnixMillis {
		reset /= 1000
	}
	seconds := int64(reset)
	if float64(seconds) < reset {
		seconds++
	}
	switch isUnix := reset >= minUnixSeconds; {
	case isUnix == unix:
		return seconds
	case unix:
		return now.Add(time.Second-1).Unix() + seconds
	}
	return max(0, seconds-now.Unix())
}

// HasLists reports whether h has a RateLimit-Policy or a RateLimit header.
func HasLists(h *http1.Head) bool {
	return h.Next("ratelimit", 0) >= 0 || h.Next("ratelimit-policy", 0) >= 0
}

// MergeLists leaves one RateLimit-Policy and one RateLimit header in h, whose last two fields are the gateway's. Both headers are
// lists, so the application's policies stay in them. They come first if the first of them has fewer than requests left.
// It is needed only if HasLists was true before the gateway added its fields.
func MergeLists(h *http1.Head, requests int64) {
	policies, states := take(h, "ratelimit-policy"), take(h, "ratelimit")
	ownLast := len(states) > 1 && hasFewer(states[0], requests)
	h.Add("RateLimit-Policy", join(policies, ownLast))
	h.Add("RateLimit", join(states, ownLast))
}

// join makes one list of the values of a header. The last value is the gateway's.
func join(values []string, ownLast bool) string {
	own := values[len(values)-1]
	others := slices.DeleteFunc(values[:len(values)-1], isUnnamed)
	if ownLast {
		return strings.Join(append(others, own), ", ")
	}
	return strings.Join(append([]string{own}, others...), ", ")
}

// isUnnamed reports whether a value doesn't begin with a policy's name. Earlier drafts have "100;w=60" and "limit=100, reset=5".
// A client that found those in the list would discard all of it.
func isUnnamed(value string) bool {
	name, _, _ := strings.Cut(value, ";")
	if strings.HasPrefix(name, `"`) {
		return false
	}
	return name == "" || name[0] >= '0' && name[0] <= '9' || strings.Contains(name, "=")
}

// hasFewer reports whether the first member of a RateLimit list has fewer than n units left.
func hasFewer(list string, n int64) bool {
	member, _, _ := strings.Cut(list, ",")
	for parameter := range strings.SplitSeq(member, ";") {
		if text, ok := strings.CutPrefix(strings.TrimSpace(parameter), "r="); ok {
			left, err := strconv.ParseInt(text, 10, 64)
			return err == nil && left < n
		}
	}
	return false
}
