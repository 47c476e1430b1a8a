package peeruser

import (
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
)

// InGroup reports whether a group is a user's primary group or one of the user's supplementary groups.
//
// The user database alone is not enough. A static build reads only /etc/passwd and /etc/group, so it misses users from
// LDAP, and systemd and container runtimes grant groups without an entry. So the user's running processes count too.
func InGroup(uid, gid int) bool {
	userID, groupID := strconv.Itoa(uid), strconv.Itoa(gid)
	if isListed(userID, groupID) {
		return true
	}
	// A daemon that gives up only its user ID keeps root's group by accident.
	return gid != 0 && runsInGroup(os.DirFS("/proc"), userID, groupID)
}

func isListed(uid, gid string) bool {
	u, err := user.LookupId(uid)
	if err != nil {
		return false
	}
	groups, _ := u.GroupIds() // Without a list, only the primary group counts.
	return u.Gid == gid || slices.Contains(groups, gid)
}

// runsInGroup reports whether the user has a process in the group.
func runsInGroup(proc fs.FS, uid, gid string) bool {
	entries, _ := fs.ReadDir(proc, ".") // Without /proc, no process counts.
	for _, entry := range entries {
		if _, err := strconv.Atoi(entry.Name()); err != nil {
			continue
		}
		status, err := fs.ReadFile(proc, entry.Name()+"/status")
		if err == nil && provesMembership(string(status), uid, gid) {
			return true
		}
	}
	return false
}

// provesMembership reports whether a process's status file shows that the user is in the group.
func provesMembership(status, uid, gid string) bool {
	field := func(name string) []string {
		_, rest, _ := strings.Cut(status, "\n"+name+":")
		line, _, _ := strings.Cut(rest, "\n")
		return strings.Fields(line)
	}
	// The real, effective, saved and file system IDs differ in setuid and setgid programs, whose rights aren't the user's.
	isOnly := func(name, id string) bool { return slices.Equal(field(name), []string{id, id, id, id}) }
	if !isOnly("Uid", uid) {
		return false
	}
	// A container has users of its own, whose IDs may match by chance.
	if len(field("NSpid")) > 1 {
		return false
	}
	return isOnly("Gid", gid) || slices.Contains(field("Groups"), gid)
}
