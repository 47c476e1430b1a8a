package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// connectionAnnotation marks the flags that say how to reach the admin API.
const connectionAnnotation = "connection"

// Cobra keeps template functions in a global map, so this one is registered only once.
func init() { cobra.AddTemplateFunc("flagSections", flagSections) }

// addGroup adds commands that the help lists under one title.
func addGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

func markConnectionFlags(c *cobra.Command, names ...string) {
	for _, name := range names {
		c.Flag(name).Annotations = map[string][]string{connectionAnnotation: nil}
	}
}

// separateConnectionFlags makes every command's help list its own flags first, and the connection flags after them.
func separateConnectionFlags(root *cobra.Command) {
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), ".LocalFlags.FlagUsages", "flagSections .LocalFlags", 1))
}

func flagSections(flags *pflag.FlagSet) string {
	var own, connection pflag.FlagSet
	flags.VisitAll(func(f *pflag.Flag) {
		if _, ok := f.Annotations[connectionAnnotation]; ok {
			connection.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	})
	if !connection.HasFlags() {
		return own.FlagUsages()
	}
	return own.FlagUsages() + "\nConnection Flags:\n" + connection.FlagUsages()
}
