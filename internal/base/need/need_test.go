//go:build linux

package need

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Skipf(format string, args ...any) { r.end = "skip: " + fmt.Sprintf(format, args...) }
func (r *recorder) Fatalf(format string, args ...any) {
	r.end = "fail: " + fmt.Sprintf(format, args...)
}

// fakePrograms returns a directory with these shell scripts. It leaves out the empty ones.
func fakePrograms(t *testing.T, scripts map[string]string) string {
	dir := t.TempDir()
	for name, script := range scripts {
		if script == "" {
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestMissingProgramFailsOnlyInCI(t *testing.T) {
	dir := fakePrograms(t, map[string]string{"present": "true"})
	t.Setenv("PATH", dir)
	for ci, end := range map[string]string{"": "skip", "true": "fail"} {
		t.Setenv("CI", ci)
		r := &recorder{TB: t}
		if got, want := Program(r, "present"), dir+"/present"; got != want || r.end != "" {
			t.Errorf("CI=%s: an installed program gives %q and %q, want only %q", ci, got, r.end, want)
		}
		for name, check := range map[string]func(testing.TB, string) string{"absent": Program, "python3-absent": Python} {
			check(r, "absent")
			if want := end + ": " + name + " is missing: `make deps`"; !strings.HasPrefix(r.end, want) {
				t.Errorf("CI=%s: got %q, want %q", ci, r.end, want)
			}
		}
	}
}
