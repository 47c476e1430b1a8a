//go:build unix

package system

import (
	"os"
	"testing"
)

func TestUnnamedFiles(t *testing.T) {
	for _, create := range []func(string) (*os.File, error){CreateUnnamed, createAndRemove} {
		dir := t.TempDir()
		file, err := create(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = file.WriteString("text"); err != nil {
			t.Error(err)
		}
		if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
			t.Errorf("the directory has %v (%v)", names, err)
		}
		file.Close()
	}
}
