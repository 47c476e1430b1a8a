package config

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

// TestViperKeepsFaults checks that the corpus gives the same messages through viper, also beside an unrelated override.
func TestViperKeepsFaults(t *testing.T) {
	t.Setenv("WEIR_REDIS_USERNAME", "weir")
	files, _ := filepath.Glob("testdata/faults/*.yaml")
	if len(files) == 0 {
		t.Fatal("no files")
	}
	for _, file := range files {
		_, want := parseFile(file, os.LookupEnv)
		if _, got := (Source{Name: file}).Load(); !reflect.DeepEqual(got, want) {
			t.Errorf("got\n%v\nwant\n%v", got, want)
		}
	}
}

func TestVariablesAreDistinct(t *testing.T) {
	seen := map[string]string{"WEIR_TOKEN": "the admin token", "WEIR_CPUPROFILE": "the profile"}
	for key := range overridable {
		if other := seen[variableFor(key)]; other != "" {
			t.Errorf("%s and %s share a variable", key, other)
		}
		seen[variableFor(key)] = key
	}
}
