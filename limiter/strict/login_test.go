package strict

import (
	"strings"
	"testing"
	"time"
)

func TestPasswordAsSaved(t *testing.T) {
	for _, password := range []string{"sesame", "sesame "} {
		r := newServer(t, "--requirepass", password)
		s := opened(t, Config{Addresses: []string{r.addr()}, Password: "sesame", SavedPassword: "sesame "}, nil)
		if got := s.AcceptedPassword(); got != password || s.UsesPreviousPassword() {
			t.Errorf("logged in with %q, want %q", got, password)
		}
		wrong := started(t, Config{Addresses: []string{r.addr()}, Password: "a", SavedPassword: "a ", PreviousPassword: "b"}, nil)
		until(t, 5*time.Second, "the cause is named", func() bool { return strings.Contains(wrong.Trouble(), "WRONGPASS") })
	}
}

func TestPreviousPasswordUntilTheServerHasTheNewOne(t *testing.T) {
	master := newServer(t)
	master.do("acl setuser weir on >first allkeys +@all")
	open, locked := newSentinel(t, master), newSentinel(t, master)
	locked.do("acl setuser weir on >first allchannels +@all")
	locked.do("acl setuser default resetpass >other")
	c := Config{Addresses: []string{master.addr()}, Username: "weir", Password: "second", PreviousPassword: "first"}
	stores := []*Store{opened(t, c, nil)}
	c.Master = "m"
	c.Addresses = []string{open.addr()}
	stores = append(stores, opened(t, c, nil))
	c.Addresses = []string{locked.addr()}
	opened(t, c, nil)
	for _, s := range stores {
		if !s.UsesPreviousPassword() || s.AcceptedPassword() != "first" {
			t.Errorf("%s does not report the previous password", s.Stats().Mode)
		}
	}
	if stats := open.client().Info(t.Context(), "commandstats").Val(); strings.Contains(stats, "cmdstat_auth") {
		t.Errorf("a sentinel that asks for no login got a password:\n%s", stats)
	}
	master.do("acl setuser weir resetpass >second")
	for _, s := range stores {
		until(t, 15*time.Second, "the new password is used", func() bool { return !s.UsesPreviousPassword() })
	}
}
