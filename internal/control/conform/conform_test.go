package conform

import (
	"path/filepath"
	"testing"

	"weir/internal/control"
)

func TestFile(t *testing.T) {
	f := control.OpenFile(filepath.Join(t.TempDir(), "control.db"))
	defer f.Close()
	Run(t, func() control.Log { return f })
	if err := f.Err(); err != nil {
		t.Fatal(err)
	}
}
