package event

import (
	"fmt"
	"slices"
	"strings"
)

// AlertKinds lists what an alert can be about.
var AlertKinds = []string{
	"anomaly", "auth_failing", "bandwidth_unshared", "blocks_inactive", "breaker_open", "certificate_expiring", "certificate_invalid",
	"config_differs", "control_store", "counts_crowded",
	"counts_lost", "counts_unsaved", "counts_unshared", "discovery_failing", "events_set_aside", "file_missing", "journal", "jwks_failing",
	"load_unreported", "permits_unshared", "plan_limit_idle", "plan_missing", "pool_down",
	"pool_full", "protection_lost", "quota_running_out", "redis_down", "reload_failed", "rls_failing", "route_failing", "secret_stale",
	"settle_failing", "sink_failing", "usage_gap",
}

// CheckAlertKind returns an error unless kind is in AlertKinds.
func CheckAlertKind(kind string) error {
	if !slices.Contains(AlertKinds, kind) {
		return fmt.Errorf("%.60q is not a valid alert kind: use one of %s", kind, strings.Join(AlertKinds, ", "))
	}
	return nil
}
