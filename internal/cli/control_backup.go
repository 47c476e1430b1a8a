package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"weir/internal/admin/api"
	"weir/internal/control"
	"weir/internal/files/textfile"
)

// checkReplaces refuses to put an empty backup over one with content. A store whose entries were all deleted is not empty,
// because it has their history.
func checkReplaces(path string, next *control.Backup) error {
	isListed := func(e control.Entry) bool { return !strings.HasPrefix(e.Key, control.UnlistedPrefix) }
	if info, err := os.Stat(path); slices.ContainsFunc(next.Entries, isListed) || err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no file to protect
	}
	const advice = "check `weir control status`, then choose another file or add --force"
	text, err := textfile.ReadFile(path, api.MaxBackup)
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return fmt.Errorf("the control store is empty, and the existing backup file cannot be checked: %w: %s", err, advice)
	}
	var old struct {
		control.Position
		Entries []struct{}
	}
	_ = json.Unmarshal(text, &old) // what is no backup has no revision
	losesHistory := old.Revision > 0 && next.Revision == 0
	if losesHistory || len(old.Entries) > 0 && old.Log != next.Log {
		return fmt.Errorf("%s was not replaced: it contains revision %d (entries: %d), but the control store is empty: %s",
			path, old.Revision, len(old.Entries), advice)
	}
	return nil
}
