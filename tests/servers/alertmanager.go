package servers

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Alertmanager is Prometheus Alertmanager without clustering.
type Alertmanager struct{ *process }

// StartAlertmanager returns a server that posts each alert and its end to a webhook.
func StartAlertmanager(t testing.TB, webhook string) *Alertmanager {
	a := &Alertmanager{newProcess(t)}
	must(t, os.WriteFile(filepath.Join(a.dir, "alertmanager.yml"), fmt.Appendf(nil, `
route: {receiver: hook, group_by: ["..."], group_wait: 0s, group_interval: 1s, repeat_interval: 5d}
receivers: [{name: hook, webhook_configs: [{url: %q}]}]
`, webhook), 0o600))
	a.args = []string{"prometheus-alertmanager", "--config.file=alertmanager.yml", "--storage.path=" + a.data(),
		"--web.listen-address=" + a.Addr, "--cluster.listen-address="}
	a.launch()
	a.await(a.listens)
	return a
}
