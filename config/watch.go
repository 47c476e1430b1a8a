package config

import (
	"context"
	"os"

	"weir/internal/filewatch"
)

// Watch calls changed, in this goroutine, whenever the file changes, until ctx ends. known is the file's os.Stat from
// before it was last read. A change of content, identity or time is reported once it has settled, also behind a swapped
// link and on a file system without notifications. A removed file is reported when it returns.
func Watch(ctx context.Context, path string, known os.FileInfo, changed func()) {
	filewatch.New(path).Run(ctx, func() {
		now, err := os.Stat(path)
		unchanged := filewatch.SameFile(known, now)
		known = nil // only the first report can be without a change
		if err == nil && !unchanged {
			changed()
		}
	})
}
