package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"weir/internal/base/printable"
	"weir/internal/cli/confdiff"
	"weir/internal/config"
)

// findings counts what each value of weir diff --fail-on looks for.
var findings = map[string]func(*confdiff.Report) int{
	"exposure": (*confdiff.Report).Unaccepted,
	"reset":    func(r *confdiff.Report) int { return len(r.Resets) },
	"restart":  func(r *confdiff.Report) int { return len(r.Restart) },
	"change":   func(r *confdiff.Report) int { return len(r.Changes) },
}

type diffFlags struct {
	format      string
	asJSON      bool
	failOn      []string
	accept      []string
	assignments []string
}

func diffCommand() *cobra.Command {
	var f diffFlags
	c := &cobra.Command{
		Use: "diff OLD NEW", Short: "Compare two configuration files", Args: args(cobra.ExactArgs(2)),
		Long: `Show what changes if NEW replaces OLD, which requests lose a guard or limit, which counters reset, and what needs a restart.
It needs no gateway, secrets or certificates, and it ignores environment variables. Either file may be a pipe, or - for standard input.
Exits 1 if a file is invalid or --fail-on finds something, otherwise 0.`,
		Example: `  weir diff ../base/config.yaml config.yaml --format markdown --fail-on exposure
  weir diff <(git show main:config.yaml) config.yaml`,
		RunE: f.run,
	}
	c.Flags().StringVar(&f.format, "format", "", "output format: text, markdown or json (default text)")
	jsonFlag(c, &f.asJSON)
	c.Flags().StringSliceVar(&f.failOn, "fail-on", nil, "exit 1 on these `findings`: exposure, reset, restart or change")
	c.Flags().StringArrayVar(&f.accept, "accept", nil, "`IDs` of intended exposures, which --fail-on ignores; the report shows them in brackets")
	c.Flags().StringArrayVar(&f.assignments, "var", nil, "value of a variable in both files, as `NAME=VALUE`; repeatable")
	return c
}

// check validates the flags and settles the format. It returns the variables.
func (f *diffFlags) check(cmd *cobra.Command) (map[string]string, error) {
	f.format = strings.ToLower(f.format)
	if f.asJSON && f.format == "" {
		f.format = "json"
	}
	if !slices.Contains([]string{"", "text", "markdown", "json"}, f.format) || f.asJSON && f.format != "json" {
		return nil, errors.New("diff: choose one format: text, markdown or json")
	}
	isEmpty := cmd.Flags().Changed("fail-on") && len(f.failOn) == 0
	if isEmpty || slices.ContainsFunc(f.failOn, func(name string) bool { return findings[name] == nil }) {
		return nil, errors.New("diff: --fail-on must be exposure, reset, restart or change")
	}
	vars := map[string]string{}
	for _, assignment := range f.assignments {
		name, value, ok := strings.Cut(assignment, "=")
		if !ok {
			return nil, errors.New("diff: --var must be NAME=VALUE, such as REGION=eu")
		}
		vars[name] = value
	}
	return vars, nil
}

// acceptedIDs splits the values of --accept at commas and white space, so that they can come straight from git log.
func (f *diffFlags) acceptedIDs() []string {
	isSeparator := func(c rune) bool { return unicode.IsSpace(c) || strings.ContainsRune(",[]", c) }
	return strings.FieldsFunc(strings.ToLower(strings.Join(f.accept, ",")), isSeparator)
}

func (f *diffFlags) run(cmd *cobra.Command, files []string) error {
	vars, err := f.check(cmd)
	if err != nil {
		return usageError{err}
	}
	old, oldErr := loadForReview(cmd, config.Source{Name: files[0], HasRun: true}, files[1], vars)
	next, nextErr := loadForReview(cmd, config.Source{Name: files[1]}, files[0], vars)
	if oldErr != nil && nextErr == nil {
		return fmt.Errorf("%w\nonly the old configuration is invalid: compare with the last valid one, which the gateways still run", oldErr)
	}
	if err := errors.Join(oldErr, nextErr); err != nil {
		return err
	}
	report, err := confdiff.Compare(old, next)
	if err != nil {
		return err
	}
	report.Accept(f.acceptedIDs())

	switch out := cmd.OutOrStdout(); f.format {
	case "json":
		err = writeJSON(printable.JSONWriter{To: out}, report)
	case "markdown":
		_, err = io.WriteString(out, report.Markdown())
	default:
		_, err = io.WriteString(out, report.Text())
	}
	for _, name := range f.failOn {
		if n := findings[name](report); n > 0 {
			err = errors.Join(err, fmt.Errorf("--fail-on %s: found %d", name, n))
		}
	}
	return err
}

// loadForReview loads a file, a pipe or standard input. other is the file that it is compared with.
func loadForReview(cmd *cobra.Command, source config.Source, other string, vars map[string]string) (*config.Review, error) {
	name := source.Name
	info, err := os.Stat(name)
	isPiped := name == "-" || err == nil && info.Mode()&os.ModeNamedPipe != 0
	if isPiped {
		text, err := readInput(cmd, name, maxStdin)
		if err != nil {
			return nil, err
		}
		// A pipe has no directory, so it shares the response bodies of the other file.
		dir, _ := filepath.Split(other)
		source.Name = dir + "<pipe>"
		source.Text = append([]byte{}, text...)
	}
	review, err := source.LoadForReview(vars)
	switch {
	case err != nil && len(review.Unknown) > 0:
		return nil, fmt.Errorf("%w\nweir diff ignores the environment: if an error depends on a variable, pass --var NAME=VALUE", err)
	case err != nil:
		return nil, err
	case isPiped && review.ReadsCheckout():
		return nil, fmt.Errorf("%s is a pipe, so its included files and address lists can't be compared: "+
			"check out both versions, for example with git worktree add", name)
	}
	return review, nil
}
