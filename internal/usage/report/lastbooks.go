package report

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// LastDatabase returns the ID of the database that a data directory last delivered to, or "" if the directory does not tell.
func LastDatabase(dir string) string {
	var r struct{ Books string }
	text, err := os.ReadFile(filepath.Join(dir, rosterFile))
	if err != nil || json.Unmarshal(text, &r) != nil || r.Books == ownBooks {
		return ""
	}
	return r.Books
}
