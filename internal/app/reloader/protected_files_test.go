package reloader

import (
	"fmt"
	"testing"
	"time"
)

func TestProtectedFilesKeepTheirAgesAcrossReloads(t *testing.T) {
	var files ProtectedFiles
	now := time.Now()
	for _, names := range [][]string{{"a", "b", "c"}, {"a"}, {"a", "c"}, {"a", "c"}} {
		files = files.next(names, now)
		now = now.Add(time.Second)
	}
	if got, want := fmt.Sprint(files.Ages(now)), "4s map[a:4s c:2s] map[b:3s]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
