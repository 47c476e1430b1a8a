package server

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/admin/server/peeruser"
)

// stranger is the ID of a user who has no account and no process.
const stranger = 2_000_000_001

func TestRolesOfLocalUsers(t *testing.T) {
	for name, c := range map[string]struct {
		uid  int
		err  error
		want api.Role
	}{
		"root":            {uid: 0, want: api.Admin},
		"weir's user":     {uid: os.Geteuid(), want: api.Admin},
		"another user":    {uid: stranger, want: api.Checker},
		"a failed lookup": {uid: 0, err: errors.New("no socket"), want: api.Checker},
	} {
		who := callerFor(c.uid, c.err)
		if who.Role != c.want || (who.Restriction == "") != (c.want == api.Admin) {
			t.Errorf("%s: got %+v, want the role %s, and a restriction unless that is admin", name, who, c.want)
		}
	}
}

func fromStranger(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), peerKey{}, func() api.Caller { return callerFor(stranger, nil) }))
}

func TestAnotherUserCanReadButNotChange(t *testing.T) {
	f := newFixture(nil)
	for _, line := range []string{"GET /api/v1/config", "GET /metrics", "GET /readyz"} {
		expect(t, line, serve(f.HTTPServer(), fromStranger(newRequest(line, ""))), 200)
	}

	w := serve(f.HTTPServer(), fromStranger(newRequest("POST /api/v1/config/reload", "")))
	expect(t, "reload", w, 403)
	for _, want := range []string{"the group " + peeruser.GroupName(os.Getegid()), "admin.tokens"} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("the refusal is %s, want it to name %q", w.Body, want)
		}
	}
	if f.writes != 0 {
		t.Errorf("%d changes reached the handler, want none", f.writes)
	}
}

func TestTokenDecidesInsteadOfUser(t *testing.T) {
	const reload = "POST /api/v1/config/reload"
	s := newFixture(tokens).HTTPServer()
	expect(t, "another user with an admin's token", serve(s, fromStranger(newRequest(reload, "", tokenOf("admin")))), 200)
	expect(t, "root without a token", serve(s, newRequest(reload, "")), 401)
}

func TestRequestWithoutConnectionIsNoAdmin(t *testing.T) {
	r := newRequest("POST /api/v1/config/reload", "").WithContext(t.Context())
	expect(t, "reload", serve(newFixture(nil).HTTPServer(), r), 403)
}
