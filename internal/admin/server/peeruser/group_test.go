package peeruser

import (
	"testing"
	"testing/fstest"
)

func TestRunsInGroup(t *testing.T) {
	const user, ownGroup = "Uid:\t1000\t1000\t1000\t1000\n", "Gid:\t1000\t1000\t1000\t1000\n"
	for name, c := range map[string]struct {
		status string
		want   bool
	}{
		"primary group":       {user + "Gid:\t99\t99\t99\t99\nGroups:\t\n", true},
		"supplementary group": {user + ownGroup + "Groups:\t4 99 \nNSpid:\t7\n", true},
		"other groups":        {user + ownGroup + "Groups:\t9 990 \n", false},
		"another user":        {"Uid:\t1001\t1001\t1001\t1001\n" + ownGroup + "Groups:\t99\n", false},
		"setgid program":      {user + "Gid:\t1000\t99\t99\t99\nGroups:\t\n", false},
		"setuid program":      {"Uid:\t1000\t0\t0\t0\n" + ownGroup + "Groups:\t99\n", false},
		"in a container":      {user + ownGroup + "Groups:\t99\nNSpid:\t7\t1\n", false},
		"empty status":        {"", false},
	} {
		proc := fstest.MapFS{"7/status": {Data: []byte("Name:\tsh\n" + c.status)}}
		if got := runsInGroup(proc, "1000", "99"); got != c.want {
			t.Errorf("%s: runsInGroup = %v, want %v", name, got, c.want)
		}
	}
}
