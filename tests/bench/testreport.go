package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// testReport is a report whose tables are recorded by black-box tests.
type testReport struct {
	title    string
	pkg      string // package of the tests
	tests    string // pattern for go test -run
	sections []section
	method   string // last section, with a verb for the number of rounds
	columns  int    // most columns that a table shows
}

// section introduces the table that the tests record under its title.
type section struct{ title, about string }

// run runs the tests, and writes the report even if one of them fails.
func (r testReport) run(ctx context.Context, opt *options, env ...string) error {
	tables, failed := runRounds(ctx, opt, []string{r.pkg, "-run=" + r.tests}, env...)
	if len(tables) == 0 {
		return errors.Join(failed, errors.New("nothing was measured"))
	}
	var b strings.Builder
	b.WriteString(heading(opt, r.title))
	for _, s := range r.sections {
		if t := findTable(tables, s.title); t != nil {
			t.keepColumns(r.columns)
			fmt.Fprintf(&b, "## %s\n\n%s\n\n%s\n", s.title, s.about, t.markdown())
		}
	}
	fmt.Fprintf(&b, r.method, opt.rounds)
	return errors.Join(failed, publish(opt, b.String()))
}
