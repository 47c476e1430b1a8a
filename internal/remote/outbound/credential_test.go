package outbound

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestCredentialRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wrong := errors.New("wrong password")
		c := NewCredential("a", "")
		login := func(server, wantUsed string, wantPrevious bool) {
			t.Helper()
			used, err := c.Login(func(value string) error {
				switch server {
				case "down":
					return io.EOF
				case value:
					return nil
				}
				return wrong
			}, func(err error) bool { return errors.Is(err, wrong) })
			if used != wantUsed || (err == nil) != (used != "") || c.UsesPrevious() != wantPrevious {
				t.Errorf("the server wants %s: used %q, previous %v, %v", server, used, c.UsesPrevious(), err)
			}
		}
		due := func(used string, want bool) {
			t.Helper()
			if c.Due(used) != want {
				t.Errorf("Due(%s) is %v", used, !want)
			}
		}
		login("a", "a", false)
		due("a", false)
		c.Set("typo")
		due("a", true)
		login("a", "a", true)
		c.Set("b") // a value that never worked does not become the previous one
		login("a", "a", true)
		due("a", false)
		time.Sleep(retryLogin)
		due("a", true)
		login("down", "", true)
		login("c", "", false)
		login("b", "b", false)
		login("a", "", false) // the rotation is over
	})
}
