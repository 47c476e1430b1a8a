package cli

import (
	"strings"
	"testing"
)

func TestHelpGroupsTheCommands(t *testing.T) {
	for _, c := range rootCommand("").Commands() {
		if c.IsAvailableCommand() && c.GroupID == "" && c.Name() != "version" {
			t.Errorf("%s is in no group", c.Name())
		}
	}
}

func TestHelpListsConnectionFlagsApart(t *testing.T) {
	f := func(command, ownFlag, connectionFlag string) {
		t.Helper()
		out, err := weir(strings.Fields(command + " --help")...)
		_, flags, _ := strings.Cut(out, "\nFlags:")
		own, connection, _ := strings.Cut(flags, "\nConnection Flags:")
		apart := strings.Contains(connection, connectionFlag) && !strings.Contains(own, connectionFlag)
		if err != nil || !apart || !strings.Contains(own, ownFlag) {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	f("status", "--fail-on", "--key string")
	f("check", "--key string", "--token string")
	f("policies apply", "--prune", "--admin string")
	f("load", "--cacert", "--admin-cacert")
}
