package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"weir/internal/admin/api"
	"weir/internal/base/printable"
)

func controlCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "control", Short: "Inspect, back up and repair the control store", Args: unknownCommand,
		Example: "  weir control status\n  weir control backup control.json",
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	c.AddCommand(controlStatusCommand(), controlBackupCommand(), controlRestoreCommand(), controlAcceptCommand(), controlMigrationsCommand())
	return c
}

func controlStatusCommand() *cobra.Command {
	var gw apiFlags
	var asJSON bool
	c := &cobra.Command{
		Use: "status", Short: "Show the control store's health and each gateway's revision", Args: args(cobra.NoArgs),
		Long:    "Show the control store's health and each gateway's revision. Exits 0 if this gateway can make changes, otherwise 1.",
		Example: "  weir control status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			reply, err := send(cmd.Context(), &gw, api.GetControl, api.ControlQuery{})
			if err != nil {
				return err
			}
			if reply.Value.Health != api.HealthOK {
				err = errors.New("this gateway is not accepting changes")
			}
			if asJSON {
				return errors.Join(err, writeBody(cmd.OutOrStdout(), reply.Body))
			}
			return errors.Join(err, printControl(cmd.OutOrStdout(), &reply.Value))
		},
	}
	gw.add(c)
	jsonFlag(c, &asJSON)
	return c
}

func printControl(out io.Writer, v *api.ControlView) error {
	w := newTable(out)
	w.row("backend", v.Backend)
	w.row("health", fmt.Sprintf("%s since %s", v.Health, v.Since.Format(time.RFC3339)))
	if v.Backend == "raft" {
		w.row("members", cmp.Or(strings.Join(v.Members, ", "), "none yet"))
		w.row("leader", cmp.Or(v.Leader, "none"))
	}
	trimmed := "never"
	if !v.Trimmed.IsZero() {
		trimmed = v.Trimmed.Format(time.RFC3339)
	}
	w.row("revision", v.Revision)
	w.row("entries", v.Entries)
	w.row("log", fmt.Sprintf("%s, %.1f KiB", printable.Count(v.Records, "record"), float64(v.Bytes)/1024))
	w.row("trimmed", trimmed)

	w.linef("")
	w.row("GATEWAY", "STORE", "REVISION", "ACTIVE", "REJECTED")
	for _, g := range v.Gateways {
		if g.Health == api.HealthUnreachable {
			w.row(g.Name, g.Health, "-", "-", "-")
			continue
		}
		if g.Separate {
			g.Health = "separate (" + g.Store + ")"
		}
		w.row(g.Name, g.Health, g.Revision, g.Applied, g.MisfitCount)
	}
	for _, warning := range v.Warnings {
		w.linef("warning: %s", warning)
	}
	return w.flush()
}

func controlBackupCommand() *cobra.Command {
	var gw apiFlags
	var force bool
	c := &cobra.Command{
		Use: "backup [FILE]", Short: "Save all API changes and their history", Args: args(cobra.MaximumNArgs(1)),
		Long: `Save all API changes and their history to a file, or to standard output. Secrets stay encrypted.
If the control store is unavailable or has lost changes, the backup contains the gateway's local copy.
An empty backup never overwrites a non-empty one unless you pass --force.`,
		Example: "  weir control backup control.json",
		RunE: func(cmd *cobra.Command, files []string) error {
			reply, err := send(cmd.Context(), &gw, api.BackupStore, api.None{})
			if err != nil {
				return err
			}
			if err := reply.Value.Check(); err != nil {
				return err
			}
			if warning := reply.Header.Get(api.WarningHeader); warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
			}
			if len(files) == 0 || files[0] == "-" {
				_, err = cmd.OutOrStdout().Write(reply.Body)
				return err
			}
			if !force {
				if err := checkReplaces(files[0], reply.Value); err != nil {
					return err
				}
			}
			if err := replaceFile(files[0], reply.Body); err != nil {
				return fmt.Errorf("writing %s: %w", files[0], err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "saved revision %d to %s\n", reply.Value.Revision, files[0])
			return err
		},
	}
	gw.add(c)
	c.Flags().BoolVar(&force, "force", false, "overwrite a non-empty backup even if the control store is empty")
	return c
}

// replaceFile keeps the old content of a regular file unless all of the new reaches the disk.
func replaceFile(path string, text []byte) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() { // a rename would replace the link or device itself
		return os.WriteFile(path, text, 0o600)
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".weir-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it is gone after the rename
	_, err = f.Write(text)
	if err := cmp.Or(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

func controlRestoreCommand() *cobra.Command {
	var gw apiFlags
	var force bool
	c := &cobra.Command{
		Use: "restore [FILE]", Short: "Restore the control store from a backup or a gateway's local copy", Args: args(cobra.MaximumNArgs(1)),
		Long: `Replace the contents of the control store with a backup (- for standard input). Without a file, the gateway's local copy is used,
which repairs a store that was emptied or rolled back. All gateways apply the result. To undo a change, use weir changes instead.
Changes that are not in the backup are also removed from the history.
Each gateway saves its previous state as control-REVISION.json in its node.data_dir.
Key revocations and rotations, and customer suspensions and deletions, are preserved. The command lists anyone who regains access.`,
		Example: "  weir control restore --note 'etcd was rebuilt'\n  weir control restore control.json",
		RunE: func(cmd *cobra.Command, files []string) (err error) {
			var backup []byte
			if len(files) > 0 {
				backup, err = readInput(cmd, files[0], api.MaxBackup)
				if err != nil {
					return err
				}
				if len(backup) == 0 { // the API would take the gateway's copy instead
					return errors.New("the backup is empty: specify a file created by weir control backup")
				}
			}
			return replaceStore(cmd, &gw, api.RestoreStore, api.StoreRestore{Force: force, File: backup})
		},
	}
	gw.add(c)
	gw.addChange(c)
	c.Flags().BoolVar(&force, "force", false, "use this gateway's copy of the control store even if another gateway has newer changes")
	return c
}

func controlAcceptCommand() *cobra.Command {
	var gw apiFlags
	c := &cobra.Command{
		Use: "accept", Short: "Make all gateways accept a control store that was emptied or rolled back", Args: args(cobra.NoArgs),
		Long: `Make all gateways accept a control store that was emptied or rolled back. They discard any changes that are not in the store.
Each gateway saves its previous state as control-REVISION.json in its node.data_dir.`,
		Example: "  weir control accept --note 'the database was rolled back on purpose'",
		RunE:    func(cmd *cobra.Command, _ []string) error { return replaceStore(cmd, &gw, api.AcceptStore, api.None{}) },
	}
	gw.add(c)
	gw.addNote(c)
	return c
}

func replaceStore[In any](cmd *cobra.Command, gw *apiFlags, e api.Endpoint[In, api.StoreReplaced], request In) error {
	done, err := call(cmd.Context(), gw, e, request)
	if err != nil {
		return err
	}
	for _, warning := range done.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", oneLine(warning))
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "the control store is at revision %d (entries: %d)\n", done.Revision, done.Entries)
	return err
}
