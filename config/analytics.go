package config

import "time"

// Analytics says which series are watched, and what is worth an alarm.
type Analytics struct {
	Enabled   bool     `yaml:"enabled" default:"true" doc:"false stops anomalies and forecasts; so does usage.enabled: false"`
	Interval  Duration `yaml:"interval" restart:"true" default:"5m" min:"5m" max:"1h" doc:"time that one value sums up; it must divide an hour. Longer suits little traffic, and alarms later. Needs a restart, and learning starts over"`
	Tenants   int      `yaml:"tenants" default:"50" min:"0" max:"500" doc:"how many of the busiest customers of usage.by are watched"`
	Subjects  int      `yaml:"subjects" default:"200" min:"1" max:"1000" doc:"how many of the busiest routes, policies and pools are watched"`
	MinCount  int      `yaml:"min_count" default:"20" min:"1" doc:"the smallest difference from the usual count of an interval that can be an anomaly"`
	MinFactor int      `yaml:"min_factor" default:"2" min:"2" doc:"the smallest ratio between a value and the usual one that can be an anomaly"`
	Predict   bool     `yaml:"predict" default:"true" doc:"adaptive limits and adaptive concurrency start from what the hour usually needs; if false, they only react"`
}

func (k *checker) checkAnalytics() {
	if d := k.c.Analytics.Interval; d > 0 && (d%time.Minute != 0 || time.Hour%d != 0) {
		k.fault("analytics.interval", "%s does not divide an hour into whole minutes: write 5m, 10m, 15m, 30m or 1h", formatDuration(d))
	}
}
