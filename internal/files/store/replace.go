package store

import (
	"weir/internal/files/statefile"
)

// Replace writes a file atomically, and creates its directory if needed. Calls for one path must not overlap.
func Replace(path string, content []byte) error { return statefile.Replace(path, content) }
