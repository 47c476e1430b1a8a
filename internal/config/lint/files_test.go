package lint

import (
	"strings"
	"testing"
)

func TestEmptyDirectoryOrDenyFileNeedsNoWarning(t *testing.T) {
	folder{"main.yaml": doorMain + routeA, "teams/archive/old.yaml": routeA}.expectWarning(t, "")
	for _, text := range []string{"", "\n", "# none"} {
		folder{"main.yaml": doorBase + "routes: [{name: a, pool: p, deny: ['file:l.txt']}]", "l.txt": text}.expectWarning(t, "")
	}
}

func TestEmptyIncludedFileLoadsWithAWarning(t *testing.T) {
	for text, warns := range map[string]bool{"": true, "# routes\n": true, "routes: []": false} {
		t.Chdir(t.TempDir())
		c := folder{"main.yaml": doorMain, "teams/a.yaml": routeA, "teams/b.yaml": text}.mustLoad(t)
		got := linter{c}.emptyFileWarnings()
		if strings.HasPrefix(got.Error(), "teams/b.yaml:1:1: the file is empty") != warns {
			t.Errorf("%q: got the warnings %q, want one: %t", text, got, warns)
		}
	}
}
