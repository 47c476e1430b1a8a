package reloader

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/config"
)

func TestReloadWarnsOfASwappedWorkingDirectory(t *testing.T) {
	f := startTeams(t, staffRoute, false)
	link := filepath.Join(t.TempDir(), "current")
	must(t, os.Symlink(f.path(""), link))
	t.Chdir(link)
	f.options.Source.Name = "weir.yaml"
	must(t, f.boot(f.options.Source, f.options.Store))
	for _, isSwapped := range []bool{false, true} {
		done, err := f.reloadOnRequest(new(api.Write))
		must(t, err)
		for _, got := range []config.Faults{done.Warnings, f.PathWarnings()} {
			if strings.Contains(got.Error(), "-c "+filepath.Join(link, "weir.yaml")) != isSwapped {
				t.Errorf("swapped: %v; the warnings are %q", isSwapped, got)
			}
		}
		must(t, os.Remove(link))
		must(t, os.Symlink(t.TempDir(), link))
	}
}

func TestRelativePathUnderSystemdIsSound(t *testing.T) {
	f := startTeams(t, staffRoute, false)
	t.Chdir(f.path(""))
	t.Setenv("PWD", "")
	t.Setenv("INVOCATION_ID", "1")
	f.options.Source.Name = "weir.yaml"
	must(t, f.boot(f.options.Source, f.options.Store))
	if got := f.PathWarnings(); got != nil {
		t.Errorf("the warnings are %q", got)
	}
}
