package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandThatStoresAChangeTakesLocal(t *testing.T) {
	storesNothing := []string{"weir control accept", "weir events ", "weir invoice ", "weir penalties ", "weir usage "}
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		isExempt := slices.ContainsFunc(storesNothing, func(prefix string) bool { return strings.HasPrefix(c.CommandPath(), prefix) })
		want := c.Flags().Lookup("note") != nil && !isExempt
		if got := c.Flags().Lookup("local") != nil; got != want {
			t.Errorf("%s: takes --local: %t, want %t", c.CommandPath(), got, want)
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(rootCommand(""))
}
