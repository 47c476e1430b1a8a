package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
)

// fleetFlags say how to reach the admin APIs of several gateways.
type fleetFlags struct {
	accessFlags
	admins []string
}

func (f *fleetFlags) add(c *cobra.Command) {
	c.Flags().StringArrayVar(&f.admins, "admin", []string{usualAdmin()}, "admin address of a running gateway; repeatable")
	c.Flags().StringVar(&f.token, "token", "", "admin token for all gateways (default $WEIR_TOKEN)")
	f.addTLS(c)
}

// each calls do for every gateway in turn, with what its lines of output begin with, and returns everything that went wrong.
func (f *fleetFlags) each(do func(gw *apiFlags, prefix string) error) error {
	var all failures
	for _, admin := range f.admins {
		prefix := ""
		if len(f.admins) > 1 {
			prefix = admin + "  "
		}
		if err := do(&apiFlags{accessFlags: f.accessFlags, admin: admin}, prefix); errors.As(err, new(usageError)) {
			return err
		} else if err != nil {
			all.add(admin, err)
		}
	}
	return all.err(len(f.admins))
}

// failures are lines of errors, with the gateways that said it.
type failures struct {
	texts []string
	at    map[string][]string
}

func (f *failures) add(gateway string, err error) {
	if f.at == nil {
		f.at = map[string][]string{}
	}
	for _, text := range strings.Split(err.Error(), "\n") {
		if f.at[text] == nil {
			f.texts = append(f.texts, text)
		}
		f.at[text] = append(f.at[text], gateway)
	}
}

// err returns all failures. What not all of n gateways said is followed by who did.
func (f *failures) err(n int) error {
	var all []error
	for _, text := range f.texts {
		if at := f.at[text]; len(at) < n && !strings.Contains(text, at[0]) {
			text += " (" + strings.Join(at, ", ") + ")"
		}
		all = append(all, errors.New(text))
	}
	return errors.Join(all...)
}
