package telemetry

// AnalyticsStats is the state of the fleet's series.
type AnalyticsStats struct {
	Series, Open int
	Incomplete   uint64 // intervals
}

func (s sink) analytics(st AnalyticsStats) {
	s.gauge(analyticsSeries, float64(st.Series))
	s.gauge(analyticsOpen, float64(st.Open))
	s.counter(analyticsIncomplete, st.Incomplete)
}
