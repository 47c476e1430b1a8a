package auth

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPasswords(t *testing.T) {
	const wrong, malformed = "401 " + wrongPassword, "401 the credential is not a base64-encoded user:password"
	f := fixtureWith(t, "require: [basic]")
	for _, c := range []struct{ field, want string }{
		{login("ann", "right"), "pass ann/"},
		{login("ann", "wrong"), wrong}, // although the user's login is remembered by now
		{login("ann", ""), "401 the password is empty"},
		{login("eve", "right"), wrong}, // although it matches the decoy
		{login("ann", strings.Repeat("a", maxLogin)), malformed},
		{"Authorization: Basic !", malformed},
		{"Authorization: Basic YW5u", malformed},
		{"X-Api-Key: used", "401 the request requires a username and password"},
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
		if !f.set.Sources()[0].Refuses {
			t.Error("a file without users is not reported as refusing requests")
		}
		f.expect(f.get(login("ann", "next")), "401")

		f.writeUsers("last", "bob")
		follow(false)
		f.expect(f.get(login("bob", "last")), "pass bob/")

		f.writeUsers("", "blank")
		follow(false)
		f.expect(f.get(login("blank", "")), "401 the password is empty")
	})
}

// TestBadLineKeepsNobodyIn removes bob from a file that gets bad lines.
func TestBadLineKeepsNobodyIn(t *testing.T) {
	for _, c := range []struct{ lines, ann, problem string }{
		{"cleo:$apr1$salt$hash", "pass ann/", `users:2: the password for "cleo" has a malformed hash`},
		{"<<<<<<< HEAD", "pass ann/", "users:2: the line is not in user:hash"},
		{"j\xf6rg:\x00", "pass ann/", "users:2: "},
		{"ann:$apr1$salt$hash", "401", `users:2: the user "ann" is listed twice`},
		{"a\nb\nc\nd\ne", "pass ann/", "users:4: the line is not in user:hash format: create the file with htpasswd -B; 5 invalid lines in total"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := fixtureWith(t, "require: [basic]")
			f.expect(f.get(login("bob", "right")), "pass bob/")
			var good string
			f.editUsers(func(text string) string {
				good, _, _ = strings.Cut(text, "bob:")
				return good + c.lines
			})
			f.expect(f.get(login("bob", "right")), "401")
			f.expect(f.get(login("ann", "right")), c.ann)
			if s := f.set.Sources()[0]; !strings.Contains(s.Error, c.problem) || s.Failures != 1 {
				t.Errorf("%q: the source is %+v", c.lines, s)
			}

			f.editUsers(func(string) string { return good })
			f.expect(f.get(login("ann", "right")), "pass ann/")
			if s := f.set.Sources()[0]; s.Error != "" {
				t.Errorf("%q: the fixed source is %+v", c.lines, s)
			}
		})
	}
}
