package parameters

import "testing"

func TestShutdownWaitsForModels(t *testing.T) {
	for _, c := range []struct {
		settings, workload string
		want               uint16
	}{
		{"{}", "", 30},
		{"{uploads: {timeout: 5m}}", "", 30},
		{"{models: {api: openai}}", "", 600},
		{"{models: {api: openai}}", "shutdown: {delaySeconds: 5}", 600},
		{"{models: {api: openai}}", "shutdown: {timeoutSeconds: 45}", 45},
		{"{models: {api: openai, timeout: 0s}}", "", 600},
		{"{models: {api: openai, timeout: 5s}}", "", 30},
		{"{models: {api: openai, attempt_timeout: 1h}}", "", 3600},
		{"{quick: {api: openai, timeout: 2m}, slow: {api: anthropic, timeout: 1h}}", "", 3600},
	} {
		p, err := Read(append(configMaps(configKey, "route_settings: "+c.settings), configMaps(workloadKey, c.workload)...)...)
		if err != nil {
			t.Fatalf("%s with %q: %v", c.settings, c.workload, err)
		}
		if got := p.Workload.Shutdown.TimeoutSeconds; got != c.want {
			t.Errorf("%s with %q: the timeout is %d s, want %d s", c.settings, c.workload, got, c.want)
		}
	}
}
