package servers

import "testing"

func TestListenDoesNotRepeatAClosedPort(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	given := map[string]bool{}
	for range 20 {
		l := Listen(t, 7500, 500)
		must(t, l.Close())
		address := l.Addr().String()
		if given[address] {
			t.Fatalf("Listen returned %s twice, want a new port each time", address)
		}
		given[address] = true
	}
}
