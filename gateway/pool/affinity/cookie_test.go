package affinity

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/balancer"
	"weir/internal/config"
)

var defaults = config.AffinityCookie{SameSite: "lax"}

func valueOf(t *testing.T, k *Cookie, pin balancer.Pin) string {
	t.Helper()
	c, err := http.ParseSetCookie(string(k.Append(nil, pin, false)))
	if err != nil {
		t.Fatal(err)
	}
	return c.Value
}

func TestOnlyTheSameSecretReadsTheEndpoint(t *testing.T) {
	pin := balancer.Pin{Endpoint: 42, Seed: 7}
	value := valueOf(t, New("app", &defaults, "ours"), pin)
	if got, ok := New("app", &defaults, "ours").Read(value); !ok || got != pin {
		t.Errorf("the same secret reads %+v, %v", got, ok)
	}
	if got, ok := New("app", &defaults, "theirs").Read(value); !ok || got != (balancer.Pin{Seed: pin.Seed}) {
		t.Errorf("another secret reads %+v, %v; want the seed alone", got, ok)
	}
}

func TestClientsOfOneEndpointLookUnrelated(t *testing.T) {
	k := New("app", &defaults, "ours")
	a := valueOf(t, k, balancer.Pin{Endpoint: 42, Seed: 1})
	b := valueOf(t, k, balancer.Pin{Endpoint: 42, Seed: 2})
	if a[11:] == b[11:] {
		t.Errorf("%s and %s end alike", a, b)
	}
}

func TestOtherValuesAreNoPins(t *testing.T) {
	k := New("app", &defaults, "ours")
	for _, value := range []string{"", "10.0.0.1:80", strings.Repeat("A", 25), strings.Repeat("!", 24), strings.Repeat("A", 22) + "\r\n"} {
		if _, ok := k.Read(value); ok {
			t.Errorf("%q was read as a pin", value)
		}
	}
}

func TestAttributes(t *testing.T) {
	f := func(c config.AffinityCookie, https bool, want string) {
		t.Helper()
		k := New("app", &c, "ours")
		got := strings.Replace(string(k.Append(nil, balancer.Pin{}, https)), valueOf(t, k, balancer.Pin{}), "V", 1)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(defaults, false, "weir_app=V; Path=/; HttpOnly; SameSite=Lax")
	f(defaults, true, "weir_app=V; Path=/; HttpOnly; SameSite=Lax; Secure")
	f(config.AffinityCookie{Name: "io", SameSite: "none"}, false, "io=V; Path=/; HttpOnly; SameSite=None; Secure")
	f(config.AffinityCookie{Name: "__Host-a", SameSite: "lax"}, false, "__Host-a=V; Path=/; HttpOnly; SameSite=Lax; Secure")
	f(config.AffinityCookie{SameSite: "strict", MaxAge: time.Hour}, false, "weir_app=V; Path=/; HttpOnly; SameSite=Strict; Max-Age=3600")
}
