package servers

import "testing"

func TestDataSurvivesKillButNotWipe(t *testing.T) {
	e := StartEtcd(t, 1)[0]
	e.Ctl("put", "key", "value")
	e.Kill()
	e.Start()
	if got := e.Ctl("get", "key"); got != "key\nvalue" {
		t.Errorf("after a restart: %q", got)
	}
	e.Wipe()
	if got := e.Ctl("get", "key"); got != "" {
		t.Errorf("after a wipe: %q", got)
	}
}
