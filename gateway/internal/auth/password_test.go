package auth

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPasswords(t *testing.T) {
	const wrong, malformed = "401 " + wrongPassword, "401 the credential is not user:password"
	f := fixtureWith(t, "require: [basic]")
	for _, c := range []struct{ field, want string }{
		{login("ann", "right"), "pass ann/"},
		{login("ann", "wrong"), wrong}, // although the user's login is remembered by now
		{login("ann", ""), wrong},
		{login("eve", "right"), wrong}, // although it matches the decoy
		{login("ann", strings.Repeat("a", maxLogin)), malformed},
		{"Authorization: Basic !", malformed},
		{"Authorization: Basic YW5u", malformed},
		{"X-Api-Key: used", "401 the request needs a user and password"},
	} {
		f.expect(f.get(c.field), c.want)
	}
}

func TestPasswordFileIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixtureWith(t, "require: [basic]")
		follow := func(wantError bool) {
			t.Helper()
			time.Sleep(time.Minute)
			f.set.FollowFiles()
			if s := f.set.Sources(); len(s) != 1 || (s[0].Error != "") != wantError {
				t.Errorf("the sources are %+v", s)
			}
		}
		f.expect(f.get(login("ann", "right")), "pass ann/")
		f.expect(f.get(login("bob", "right")), "pass bob/")

		f.writeUsers("next", "ann")
		follow(false)
		f.expect(f.get(login("ann", "right")), "401")
		f.expect(f.get(login("bob", "right")), "401")
		f.expect(f.get(login("ann", "next")), "pass ann/")

		must(t, os.Remove(f.passwords))
		follow(true)

		f.writeUsers("next")
		follow(true)
		f.expect(f.get(login("ann", "next")), "401")

		f.writeUsers("last", "bob")
		follow(false)
		f.expect(f.get(login("bob", "last")), "pass bob/")
	})
}
