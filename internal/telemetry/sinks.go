package telemetry

import "time"

// SinkStats is the state of one place that the gateway sends usage, events, metrics or traces to.
type SinkStats struct {
	Name        string        // unique in a gateway
	Lag         time.Duration // the age of the oldest item that waits
	Pending     int64         // items that wait
	Dropped     uint64        // items that will never arrive
	SetAside    int64         // events that the sink refused while it took others
	LastSuccess time.Time     // zero before the first
	Error       string        // of the last attempt, if it failed
}

// UsageStats is the state of the usage meter and its journal.
type UsageStats struct {
	Payers         int
	Overflow       uint64 // requests
	JournalBytes   int64
	JournalFull    float64 // from 0 to 1
	JournalFailing bool
	Gaps           int // open ones, in this month and the last
}

func (s sink) sinks(all []SinkStats) {
	for _, st := range all {
		s.gauge(sinkUp, oneIf(st.Error == ""), st.Name)
		s.gauge(sinkLag, st.Lag.Seconds(), st.Name)
		s.gauge(sinkPending, float64(st.Pending), st.Name)
		s.gauge(sinkAside, float64(st.SetAside), st.Name)
		s.counter(sinkDropped, st.Dropped, st.Name)
		s.gauge(sinkSuccess, float64(max(0, st.LastSuccess.Unix())), st.Name)
	}
}

func (s sink) usage(st UsageStats) {
	s.gauge(usagePayers, float64(st.Payers))
	s.counter(usageOverflow, st.Overflow)
	s.gauge(usageGaps, float64(st.Gaps))
	s.gauge(usageJournalBytes, float64(st.JournalBytes))
	s.gauge(usageJournalFull, st.JournalFull)
	s.gauge(usageJournalUp, oneIf(!st.JournalFailing))
}
