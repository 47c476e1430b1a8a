package balancer

import (
	"syscall"
	"testing"
)

func TestProbeWithoutFileSaysNothing(t *testing.T) {
	c := Config{Endpoints: hosts(1), Active: testActive()}
	p := newPool(t, c, Hooks{})
	e := member(t, p, 0)
	for _, err := range []error{syscall.EMFILE, syscall.ENFILE} {
		p.probed(e, c.Active.Key, err, second(1))
		if e.unhealthy || e.known {
			t.Errorf("a probe that failed with %q counts", err)
		}
	}
}
