package cli

import (
	"os"
	"reflect"
	"strings"
	"testing"
)

// The linker ignores -X for a variable that doesn't exist.
func TestBuildsSetTheCommit(t *testing.T) {
	flag := "-X " + reflect.TypeFor[usageError]().PkgPath() + ".buildCommit="
	for _, path := range []string{"../../Makefile", "../../Dockerfile"} {
		if text, err := os.ReadFile(path); !strings.Contains(string(text), flag) {
			t.Errorf("%s does not link with %q: %v", path, flag, err)
		}
	}
}
