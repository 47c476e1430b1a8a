package counts

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/gateway/policy/quota"
	"weir/internal/config"
)

func TestRenameIsFoundInAFileOfTheLastRelease(t *testing.T) {
	const released = `{"policies":[{"name":"calls","algorithm":"quota","dimensions":7}],"key_owners":{"ab":"acme"},"edits":[{"warnings":["old"]}]}`
	file := outlineFile{dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(file.dir, outlinesFile), []byte(released), 0o600); err != nil {
		t.Fatal(err)
	}
	active := []quota.Outline{{Name: "monthly", Algorithm: "quota", Dimensions: 7}}
	if got := resetsSince(file.load(), active, new(config.Config)); !slices.Equal(got, []string{quota.RenameWarning("monthly", "calls")}) {
		t.Errorf("the warnings are %q", got)
	}
}

func TestPolicyWithAShorterWindowIsNotRenamed(t *testing.T) {
	conf := &config.Config{Policies: []config.Policy{{Name: "a"}, {Name: "b"}}}
	if got := resetsSince([]quota.Outline{{Name: "a"}}, []quota.Outline{{Name: "b"}}, conf); got != nil {
		t.Errorf("the warnings are %q", got)
	}
}
