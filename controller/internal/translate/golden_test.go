package translate

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"weir/internal/config/bundle"
)

var update = flag.Bool("update", false, "write the golden files")

// Each testdata/NAME.yaml is a cluster, and NAME.golden is its translation.
func TestGolden(t *testing.T) {
	inputs, _ := filepath.Glob("testdata/*.yaml")
	if len(inputs) == 0 {
		t.Fatal("testdata has no cases")
	}
	for _, path := range inputs {
		name := strings.TrimSuffix(filepath.Base(path), ".yaml")
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			c := newCluster(t, string(text))
			result := c.settle()
			got := c.describe(result, name == "workload")

			golden := filepath.Join("testdata", name+".golden")
			if *update {
				c.must(os.WriteFile(golden, []byte(got), 0o644))
			}
			want, err := os.ReadFile(golden)
			c.must(err)
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("the translation differs (-want +got); use -update if that is intended:\n%s", diff)
			}

			slices.Reverse(c.objects)
			if diff := cmp.Diff(got, c.describe(c.translate(), name == "workload")); diff != "" {
				t.Errorf("the order of the objects matters:\n%s", diff)
			}

			c.store(result)
			c.input.Now = epoch.Add(time.Hour)
			c.expectNoChange(result)
		})
	}
}

// podSettings matches the lines that are the same for all Gateways, but for their names.
var podSettings = regexp.MustCompile(`(?m)^("(admin|backpressure|cluster|control|node|shutdown_\w+|usage)": .*|[{}])\n`)

func (c *cluster) describe(result *Result, withWorkload bool) string {
	var text strings.Builder
	for _, fleet := range result.Fleets {
		files := c.filesOf(fleet)
		config := string(files[bundle.Main])
		if !withWorkload {
			config = podSettings.ReplaceAllString(config, "")
		}
		fmt.Fprintf(&text, "== Gateway %s has %v\n%s\n", fleet.Gateway, slices.Sorted(maps.Keys(files)), config)
		if !withWorkload {
			continue
		}
		for _, object := range append(fleet.Objects, fleet.Keys) {
			if secret, ok := object.(*corev1.Secret); ok && secret != fleet.Keys {
				secret.Data = nil // The compressed bytes depend on the version of Go.
			}
			manifest, err := yaml.Marshal(object)
			c.must(err)
			fmt.Fprintf(&text, "-- %T\n%s\n", object, manifest)
		}
	}
	if len(result.Frozen) > 0 {
		fmt.Fprintf(&text, "== Frozen: %v\n\n", result.Frozen)
	}
	text.WriteString("== Statuses\n")
	for _, object := range result.Statuses {
		text.WriteString(describeStatus(object))
	}
	return text.String()
}
