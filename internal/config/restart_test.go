package config

import (
	"strings"
	"testing"
)

func TestNeedsRestart(t *testing.T) {
	for key, edit := range map[string]func(*Config){
		"":                   func(c *Config) { c.Usage.Enabled = false },
		"usage.timezone":     func(c *Config) { c.Usage.Timezone = "Europe/Berlin" },
		"usage.keep":         func(c *Config) { c.Usage.Keep.Days++ },
		"usage.journal":      func(c *Config) { c.Usage.Journal++ },
		"events.journal":     func(c *Config) { c.Events.Journal++ },
		"analytics.interval": func(c *Config) { c.Analytics.Interval++ },
	} {
		started, err := Source{}.Parse("config.yaml", []byte("listeners: [{name: web, address: ':80'}]"))
		if err != nil {
			t.Fatal(err)
		}
		next := *started
		edit(&next)
		err = next.NeedsRestart(started)
		if (err == nil) != (key == "") || err != nil && !strings.Contains(err.Error(), key+" cannot change") {
			t.Errorf("%q: %v", key, err)
		}
	}
}
