package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/control/overlay"
)

func policiesApplyCommand() *cobra.Command {
	var fleet fleetFlags
	var paths []string
	var b policyBatch
	c := &cobra.Command{
		Use: "apply -f FILE|DIR|-", Short: "Create or change policies from files", Args: args(cobra.NoArgs),
		Long: `Create or update policies from JSON or YAML files, one policy per file. For a directory, all .yaml, .yml and .json files are read.
File order does not matter, and the command is safe to repeat. Policies are deleted only with --prune.
All files are applied as one change. If a file is invalid, its errors are shown with line and column,
nothing is applied, and the exit code is 1.
Gateways that share a control store receive the change once. In a cluster without one, add --local.`,
		Example: `  weir policies apply -f policies/
  weir policies apply -f policies/ --prune --dry-run
  weir policies apply -f plan.yaml -f users.yaml --admin http://10.0.0.1:8080 --admin http://10.0.0.2:8080
  echo '{"name": "per-ip", "dimensions": ["ip"], "limit": 100, "window": "1m"}' | weir policies apply -f -`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(paths) == 0 {
				return usageError{errors.New("policies apply: no file given: use -f FILE, -f DIR, or -f - for standard input")}
			}
			b.warnings = cmd.ErrOrStderr()
			b.sources, b.unread = readPolicies(paths, cmd.InOrStdin(), maxSource)
			if len(b.sources) == 0 {
				return errors.Join(b.unread...)
			}
			if b.prune && len(b.unread) == 0 && !slices.ContainsFunc(paths, isDir) {
				return usageError{errors.New("policies apply: --prune deletes every policy that is not in the input, so it requires a directory: use -f DIR")}
			}
			err := fleet.each(func(gw *apiFlags, prefix string) error {
				return b.apply(cmd.Context(), gw, cmd.OutOrStdout(), prefix)
			})
			return errors.Join(errors.Join(b.unread...), err)
		},
	}
	fleet.add(c)
	fleet.addChange(c)
	c.Flags().StringArrayVarP(&paths, "file", "f", nil, "policy file or directory (- for standard input); repeatable")
	c.Flags().BoolVar(&b.dryRun, "dry-run", false, dryRunUsage)
	c.Flags().BoolVar(&b.prune, "prune", false, "delete API-created policies that are not in the files")
	return c
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// policyBatch is one run of weir policies apply.
type policyBatch struct {
	sources       []policySource
	unread        []error // with any of these, the other files are only checked
	dryRun, prune bool
	made          []madeCommit // at earlier gateways
	warnings      io.Writer
}

// madeCommit is a commit, with the reply that reported it.
type madeCommit struct {
	revision
	reply commitReply
}

// apply commits the batch at one gateway, unless its store has the commit already.
func (b *policyBatch) apply(ctx context.Context, gw *apiFlags, out io.Writer, prefix string) error {
	body := overlay.Batch{Prune: b.prune && len(b.unread) == 0}
	for _, s := range b.sources {
		body.Policies = append(body.Policies, overlay.File{File: s.file, Text: string(s.text)})
	}

	// The dry run also brings the gateway up to date with its store.
	o, err := commit(ctx, gw, api.ApplyChanges, api.Changes{Commit: api.Commit{DryRun: true}, Body: body}, true)
	if err != nil {
		return err
	}
	if len(b.unread) > 0 {
		return errNothingChanged
	}

	earlier := slices.IndexFunc(b.made, func(m madeCommit) bool { return m.knownTo(ctx, gw) })
	switch {
	case earlier >= 0:
		o = b.made[earlier].reply
	case count(o.Value, "deleted") > 0 && count(o.Value, "changed")+count(o.Value, "unchanged") == 0:
		err = fmt.Errorf("--prune would delete every policy created through the API (%d), so nothing was changed. "+
			"If this is the right directory, apply it without --prune first", count(o.Value, "deleted"))
		if !b.dryRun {
			return err
		}
	case !b.dryRun:
		o, err = commit(ctx, gw, api.ApplyChanges, api.Changes{Body: body}, false)
		if api.HasStatus(err, http.StatusRequestEntityTooLarge) && !b.prune {
			fmt.Fprintln(b.warnings, prefix+"warning: the files are valid but too large for one change, so they are applied one at a time")
			return (&applier{gw: gw, out: out, warnings: b.warnings, prefix: prefix}).run(ctx, b.sources)
		}
		if err != nil {
			return err
		}
		b.made = append(b.made, madeCommit{revision{gw, o.Value.ID}, o})
	}
	for _, item := range o.Value.Items {
		fmt.Fprintf(out, "%s%-10s %s\n", prefix, verb(item), item.Name)
	}
	if earlier < 0 {
		printWarnings(b.warnings, o.Value.Warnings)
	}
	if b.dryRun {
		printDiff(out, prefix, o.Body)
		fmt.Fprintln(out, prefix+dryRunDone)
	}
	return err
}
