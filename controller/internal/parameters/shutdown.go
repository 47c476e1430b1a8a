package parameters

import (
	"cmp"
	"math"
	"time"

	"weir/internal/base/duration"
)

// weir's defaults for shutdown_timeout, and for the timeout of a route with api.
const (
	plainShutdown = 30 * time.Second
	modelTimeout  = 10 * time.Minute
)

// defaultShutdownSeconds returns how long a pod needs to finish a model's answer, as weir's own default does.
// It reads only the owner's route_settings, so that no team's route can replace the pods.
func defaultShutdownSeconds(config map[string]any) uint16 {
	longest := plainShutdown
	entries, _ := config["route_settings"].(map[string]any)
	for _, entry := range entries {
		settings, _ := entry.(map[string]any)
		if settings["api"] == nil {
			continue
		}
		// A shutdown must end even if a call need not.
		timeout := cmp.Or(durationOf(settings["timeout"]), max(modelTimeout, durationOf(settings["attempt_timeout"])))
		longest = max(longest, timeout)
	}
	return uint16(min(longest.Seconds(), math.MaxUint16))
}

// durationOf returns 0 for a value that is not a duration. weir reports it.
func durationOf(value any) time.Duration {
	text, _ := value.(string)
	d, err := duration.Parse(text)
	if err != nil {
		return 0
	}
	return d
}
