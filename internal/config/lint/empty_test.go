package lint

import (
	"strings"
	"testing"
	"time"

	"weir/internal/config"
)

func TestEmptySectionThatStaysOff(t *testing.T) {
	const file = "listeners: [{name: web, address: ':8000'}]\npools: [{name: a, demo: {}}]\nroutes:\n- name: a\n  pool: a\n"
	for section, want := range map[string]string{
		"  compress: {}":               "doesn't turn this feature on",
		"  compress:":                  "",
		"  compress: {enabled: false}": "",
		"cache: {}":                    "",
	} {
		c, err := config.Parse("a.yaml", []byte(file+section), noEnv)
		if err != nil {
			t.Fatal(err)
		}
		if got := Warnings(c, time.Time{}); (len(got) == 0) != (want == "") || !strings.Contains(got.Error(), want) {
			t.Errorf("%s: the warnings are %q, want %q", section, got.Error(), want)
		}
	}
}
