// Package peeruser finds the local user at the other end of a TCP connection. It works only on Linux.
//
// TCP has no SO_PEERCRED, so the package asks the kernel who owns the peer's socket. sock_diag finds that socket in
// constant time. Where sock_diag is missing or a sandbox forbids netlink, the package reads the socket tables in /proc.
// It never guesses: if it can't identify the user, it returns an error. All functions are safe for concurrent use.
package peeruser

import (
	"os/user"
	"strconv"
)

// UserName returns a user's name, or the ID if the user database has no entry for it.
func UserName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}

// GroupName returns a group's name, or the ID if the user database has no entry for it.
func GroupName(gid int) string {
	id := strconv.Itoa(gid)
	if g, err := user.LookupGroupId(id); err == nil {
		return g.Name
	}
	return id
}
