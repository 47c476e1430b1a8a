package config

import (
	"time"

	"weir/internal/base/printable"
)

// Analytics says which series are watched, and what is worth an alarm.
type Analytics struct {
	Enabled   bool     `yaml:"enabled" default:"true" doc:"if false, anomaly detection and forecasts are disabled; usage.enabled: false also disables them"`
	Interval  Duration `yaml:"interval" restart:"true" default:"5m" min:"5m" max:"1h" doc:"time covered by each data point; must divide evenly into an hour. Longer intervals suit low traffic but delay alerts. Changing this setting requires a restart and resets learning"`
	Tenants   int      `yaml:"tenants" default:"50" min:"0" max:"500" doc:"number of billing accounts (usage.by) to monitor, busiest first"`
	Subjects  int      `yaml:"subjects" default:"200" min:"1" max:"1000" doc:"number of routes, policies and pools to monitor, busiest first"`
	MinCount  int      `yaml:"min_count" default:"20" min:"1" doc:"minimum difference between the actual and usual number of requests in an interval to qualify as an anomaly"`
	MinFactor int      `yaml:"min_factor" default:"2" min:"2" doc:"minimum ratio between the actual and usual values to qualify as an anomaly"`
	Predict   bool     `yaml:"predict" default:"true" doc:"if true, adaptive rate limits and adaptive concurrency limits start from the usual demand for the hour; if false, they only react to load"`
}

func (k *checker) checkAnalytics() {
	if d := k.c.Analytics.Interval; d > 0 && (d%time.Minute != 0 || time.Hour%d != 0) {
		k.fault("analytics.interval", "%s must be a whole number of minutes that divides evenly into an hour: use 5m, 10m, 15m, 30m or 1h",
			printable.ExactDuration(d))
	}
}
