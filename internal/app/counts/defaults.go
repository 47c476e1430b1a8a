package counts

import (
	"context"
	"log/slog"
	"strings"

	"weir/internal/config"
)

// logChangedDefaults names the limits that count differently since 0.10.0, although their settings are unchanged. Without
// state from an earlier run, this may be a new gateway, for which that is no warning.
func logChangedDefaults(ctx context.Context, log *slog.Logger, conf *config.Config, hasRunBefore bool) {
	level := slog.LevelInfo
	if hasRunBefore {
		level = slog.LevelWarn
	}
	if limits := conf.NewlyShared(); limits != nil {
		log.Log(ctx, level, "since 0.10.0, the cluster shares the limits that name no scope: "+
			"set default_scope: local to give each gateway its own", "limits", strings.Join(limits, ", "))
	}
	if policies := conf.CountedByAddress(); len(policies) > 0 {
		log.Log(ctx, level, "since 0.10.0, a request without a policy's header, query parameter or cookie is counted by its address: "+
			`add a condition such as when: api_key != "" to let it skip the policy`, "policies", strings.Join(policies, ", "))
	}
}
