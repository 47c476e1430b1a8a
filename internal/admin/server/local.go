package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"

	"weir/internal/admin/api"
	"weir/internal/admin/server/peeruser"
)

// This file gives callers their roles on a gateway without tokens.

// localName is the name of every caller on a gateway without tokens.
const localName = "local"

type peerKey struct{}

// withPeer is an http.Server's ConnContext. The first request that needs the peer's role looks it up.
func withPeer(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, peerKey{}, sync.OnceValue(func() api.Caller { return callerFor(peeruser.Of(c)) }))
}

// localCaller returns who sent r to a gateway without tokens.
func localCaller(r *http.Request) api.Caller {
	// Every local user may send probes and checks, so these frequent calls need no lookup.
	switch {
	case IsProbe(r.URL.Path):
		return api.Caller{Name: localName, Role: api.Scraper}
	case r.URL.Path == api.Check.Path():
		return api.Caller{Name: localName, Role: api.Checker}
	case !peeruser.Supported:
		return api.Caller{Name: localName, Role: api.Admin}
	}
	peer, ok := r.Context().Value(peerKey{}).(func() api.Caller)
	if !ok {
		return callerFor(-1, errors.New("the request has no connection"))
	}
	return peer()
}

// callerFor returns the caller for a result of peeruser.Of.
func callerFor(uid int, err error) api.Caller {
	ownUID, ownGID := os.Geteuid(), os.Getegid()
	var origin string
	switch {
	case err != nil:
		origin = fmt.Sprintf("The caller's user is unknown: %v. Set admin.tokens and send a token.", err)
	case uid == 0, uid == ownUID, peeruser.InGroup(uid, ownGID):
		return api.Caller{Name: localName, Role: api.Admin}
	default:
		origin = fmt.Sprintf("You are connected as the user %s. Use sudo, join that group, or set admin.tokens and send a token.",
			peeruser.UserName(uid))
	}
	admins := "root"
	if ownUID != 0 {
		admins += ", the user " + peeruser.UserName(ownUID)
	}
	rule := fmt.Sprintf("Because admin.tokens is not set, only %s and members of the group %s have the admin role.",
		admins, peeruser.GroupName(ownGID))
	return api.Caller{Name: localName, Role: api.Checker, Restriction: rule + " " + origin}
}
