package responses

import (
	"math"
	"time"

	"weir/internal/telemetry/latency"
)

// Totals counts the requests that were not served.
type Totals struct {
	Limited   uint64 // 429s of the gateway
	Throttled uint64 // 429s of the application
	Cancelled uint64 // clients that left before a response was due
	Overdue   uint64 // clients that left long after that
	Failed    uint64 // errors, and responses that didn't end
	Shed      uint64 // refusals for lack of room
}

func (t Totals) plus(u Totals) Totals {
	t.Limited += u.Limited
	t.Throttled += u.Throttled
	t.Cancelled += u.Cancelled
	t.Overdue += u.Overdue
	t.Failed += u.Failed
	t.Shed += u.Shed
	return t
}

func (t Totals) minus(u Totals) Totals {
	t.Limited -= u.Limited
	t.Throttled -= u.Throttled
	t.Cancelled -= u.Cancelled
	t.Overdue -= u.Overdue
	t.Failed -= u.Failed
	t.Shed -= u.Shed
	return t
}

// Sample is a set of requests. Gateways exchange it as a gob.
type Sample struct {
	Totals
	Answers latency.Counts // waits of the answered requests
	Others  latency.Counts // waits of the failed, throttled and overdue ones
	Spent   Wait           // sum of the answered requests' waits
}

// Plus returns the requests of both samples.
func (s Sample) Plus(t Sample) Sample {
	s.Totals = s.plus(t.Totals)
	s.Answers = s.Answers.Plus(t.Answers, 1)
	s.Others = s.Others.Plus(t.Others, 1)
	s.Spent.Auth += t.Spent.Auth
	s.Spent.Limits += t.Spent.Limits
	s.Spent.Queue += t.Spent.Queue
	s.Spent.Server += t.Spent.Server
	return s
}

// timed returns the number of requests whose wait was measured.
func (s Sample) timed() float64 { return s.Answers.Total() + s.Others.Total() }

func (s Sample) isEmpty() bool { return s.Totals == Totals{} && len(s.Answers)+len(s.Others) == 0 }

// View is a sample as the admin API shows it.
type View struct {
	Requests   uint64  `json:"requests" doc:"The number of requests whose wait was measured. It excludes immediate refusals, long polls and early cancellations."`
	P50        float64 `json:"p50_ms" doc:"The served requests' median wait for the response headers, in milliseconds. 0 if none was served. The other times are also those of served requests."`
	P99        float64 `json:"p99_ms" doc:"The 99th percentile of that wait, in milliseconds."`
	Auth       float64 `json:"auth_ms" doc:"The mean time spent on authentication, in milliseconds."`
	Limits     float64 `json:"limits_ms" doc:"The mean wait for rate limits, including calls to other gateways and Redis, in milliseconds."`
	Queue      float64 `json:"queue_ms" doc:"The mean wait in the pool's queue, in milliseconds."`
	Server     float64 `json:"server_ms" doc:"The mean wait for the server, including connecting and retries, in milliseconds."`
	Abandoned  uint64  `json:"abandoned" doc:"The number of requests whose client left before the response began."`
	Unanswered uint64  `json:"unanswered" doc:"The number of abandoned requests whose client had waited far longer than usual."`
	Limited    uint64  `json:"gateway_429" doc:"The number of 429 responses from weir."`
	Throttled  uint64  `json:"endpoint_429" doc:"The number of 429 responses from the application."`
	Failed     uint64  `json:"failed" doc:"The number of requests that got a server error, or whose response didn't end."`
	Shed       uint64  `json:"shed" doc:"The number of requests that weir refused for lack of room, by a queue or by load shedding."`
}

// View returns the sample's view, or nil if it is empty.
func (s Sample) View() *View {
	if s.isEmpty() {
		return nil
	}
	n := time.Duration(max(1, s.Answers.Total()))
	return &View{
		Requests:   uint64(s.timed()),
		P50:        millis(s.Answers.Quantile(0.5)),
		P99:        millis(s.Answers.Quantile(0.99)),
		Auth:       millis(s.Spent.Auth / n),
		Limits:     millis(s.Spent.Limits / n),
		Queue:      millis(s.Spent.Queue / n),
		Server:     millis(s.Spent.Server / n),
		Abandoned:  s.Cancelled + s.Overdue,
		Unanswered: s.Overdue,
		Limited:    s.Limited,
		Throttled:  s.Throttled,
		Failed:     s.Failed,
		Shed:       s.Shed,
	}
}

func millis(d time.Duration) float64 { return math.Round(d.Seconds()*1e6) / 1e3 }
