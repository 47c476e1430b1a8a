package upstream

import (
	"testing"
	"time"

	"weir/internal/base/mono"
)

func TestSignedInConnectionIsNotReused(t *testing.T) {
	for value, want := range map[string]int{"NTLM a": 0, "negotiate a": 0, "Kerberos\ta": 0, "Bearer NTLM": 1, "N": 1} {
		e := fixedEndpoint(t, hello)
		c := get(t, e)
		must(t, c.Send(post(0, "Authorization", "Basic a", "authorization", value), nil, nil, true))
		finish(t, c, nil)
		if e.Idle() != want {
			t.Errorf("after %q, %d connections are idle, want %d", value, e.Idle(), want)
		}
	}
}

func TestAnnouncedKeepAlive(t *testing.T) {
	for _, test := range []struct {
		value  string
		idle   time.Duration
		reused bool
	}{
		{"timeout=5", 3900 * time.Millisecond, true},
		{"timeout=5", 4100 * time.Millisecond, false},
		{`max=100, Timeout = "5"`, 4100 * time.Millisecond, false},
		{"timeout=1", 400 * time.Millisecond, true},
		{"timeout=1", 600 * time.Millisecond, false},
		{"timeout=0", 0, false},
		{"timeout=600", 61 * time.Second, false}, // The pool's own timeout is a minute.
		{"timeout=-1", 59 * time.Second, true},
		{"max=5", 59 * time.Second, true},
	} {
		for _, sweeps := range []bool{false, true} {
			e := fixedEndpoint(t, "HTTP/1.1 204 OK\r\nKeep-Alive: "+test.value+"\r\n\r\n")
			c := get(t, e)
			must(t, c.Send(post(0), nil, nil, true))
			_, err := c.ReadHead()
			must(t, err)
			released := mono.Now()
			c.ReleaseAt(true, released)

			var reused bool
			if sweeps {
				e.Expire(released.Add(test.idle))
				reused = e.Idle() == 1
			} else {
				c, err = e.Get(released.Add(test.idle), false, false)
				must(t, err)
				reused = !c.Dialed
				c.Release(false)
			}
			if reused != test.reused {
				t.Errorf("%q after %v, with a sweep %v: kept is %v, want %v", test.value, test.idle, sweeps, reused, test.reused)
			}
		}
	}
}
