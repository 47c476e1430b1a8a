package confdiff

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/internal/config"
	"weir/internal/config/resolved"
)

// flat is a configuration by paths.
type flat map[string]any

func (f flat) with(key string, value any) flat {
	f = maps.Clone(f)
	f[key] = value
	return f
}

func (f flat) review(t *testing.T) *config.Review {
	t.Helper()
	var root any
	for _, key := range slices.Sorted(maps.Keys(f)) {
		root = insert(root, strings.Split(strings.ReplaceAll(key, "[", ".["), "."), f[key])
	}
	text, _ := json.Marshal(root)
	r, err := config.Source{Name: "config.yaml", Text: text}.LoadForReview(nil)
	if err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return r
}

func insert(tree any, steps []string, value any) any {
	if len(steps) == 0 {
		return value
	}
	if steps[0][0] == '[' {
		list, _ := tree.([]any)
		i, _ := strconv.Atoi(strings.Trim(steps[0], "[]"))
		for i >= len(list) {
			list = append(list, nil)
		}
		list[i] = insert(list[i], steps[1:], value)
		return list
	}
	object, ok := tree.(map[string]any)
	if !ok {
		object = map[string]any{}
	}
	object[steps[0]] = insert(object[steps[0]], steps[1:], value)
	return object
}

func (f flat) diff(t *testing.T, next flat) *Report {
	t.Helper()
	r, err := Compare(f.review(t), next.review(t))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// printed returns f as weir config prints it.
func (f flat) printed(t *testing.T) flat {
	t.Helper()
	conf := f.review(t).Config
	settings, _ := conf.Settings()
	resolved.Describe(conf, settings)
	out := flat{}
	for _, s := range settings {
		out[s.Key] = s.Value
		if s.Auto != "" {
			out[s.Key] = "auto"
		}
	}
	return out
}

func walkAutoKeys(t reflect.Type, path string, visit func(string, reflect.StructTag)) {
	switch t.Kind() {
	case reflect.Pointer:
		walkAutoKeys(t.Elem(), path, visit)
	case reflect.Slice:
		walkAutoKeys(t.Elem(), path+"[0]", visit)
	case reflect.Struct:
		for _, f := range reflect.VisibleFields(t) {
			key := strings.TrimPrefix(path+"."+f.Tag.Get("yaml"), ".")
			if f.Tag.Get("auto") != "" {
				visit(key, f.Tag)
			}
			if f.Tag.Get("yaml") != "" {
				walkAutoKeys(f.Type, key, visit)
			}
		}
	default:
	}
}

var plainFile = flat{
	"listeners[0].name": "web", "listeners[0].address": "127.0.0.1:8000",
	"pools[0].name": "api", "pools[0].endpoints[0].address": "127.0.0.1:9000",
	"routes[0].name": "all", "routes[0].pool": "api", "routes[0].retry.backoff": "1s",
}

func TestEveryAutoKey(t *testing.T) {
	// Writing the default of these keys matters only to the hash or to validation.
	harmless := []string{
		"listeners[0].limits.header_bytes", "listeners[0].limits.idle_timeout", "pools[0].health.active.expect",
		"pools[0].connections.idle", "routes[0].response.json.max", "routes[0].cache.max_object",
	}
	otherValues := flat{
		"pools[0].breaker": map[string]any{}, "pools[0].connections.queue": 1024, "pools[0].connections.queue_timeout": "500ms",
		"routes[0].body": "10MiB", "routes[0].body_min_rate": "1KiB", "routes[0].retry.attempts": 2, "routes[0].attempt_timeout": "30s",
		"routes[0].encoded_slash": true, "backpressure.queue.aging": "1ms", "backpressure.circuit_breaker": map[string]any{},
		"telemetry.tracing.sample": "2%", "telemetry.tracing.parent": "ignore", "telemetry.tracing.gzip": true,
		"telemetry.tracing.timeout": "1s", config.PriorityLevelsKey: []any{map[string]any{"level": 3, "multiplier": 1}},
	}
	walkAutoKeys(reflect.TypeFor[config.Config](), "", func(key string, tag reflect.StructTag) {
		base := plainFile
		if strings.HasPrefix(key, "backpressure.") {
			base = base.with("backpressure.concurrency.algorithm", "gradient").with("backpressure.load_shedding.shedding_rate", 0.2)
		}
		if key == "shutdown_timeout" {
			base = base.with("routes[0].api", "openai")
		}
		digests := func(f flat) string { return fmt.Sprint(resolved.Digests(f.review(t).Config)) }
		auto := base.with(key, "auto")
		if r := base.diff(t, auto); len(r.Changes)+len(r.Warnings) > 0 {
			t.Errorf("%s: auto differs from omitting it:\n%s", key, r.Text())
		}
		if base.review(t).Config.Hash() != auto.review(t).Config.Hash() || digests(base) != digests(auto) {
			t.Errorf("%s: auto changes the hash or the digests", key)
		}

		value, ok := otherValues[key]
		if !ok {
			value = tag.Get("default")
		}
		written := base.with(key, value)
		matters := !slices.Contains(harmless, key)
		for _, r := range []*Report{base.diff(t, written), written.diff(t, base)} {
			if hasChanges := len(r.Changes) > 0; hasChanges != matters {
				t.Errorf("%s: %v should show a change: %v, got:\n%s", key, value, matters, r.Text())
			}
		}
		isShared := strings.Contains(key, "[0]") || strings.HasPrefix(key, "backpressure.") || key == "redis.timeout"
		isShared = isShared && key != config.PriorityLevelsKey // The hash covers the levels, and digests must match those of 0.9.0.
		if differs := digests(base) != digests(written); tag.Get("auto") == "listed" && differs != (matters && isShared) {
			t.Errorf("%s: %v changes the digests: %v, want the opposite", key, value, differs)
		}
		if r := written.diff(t, written.printed(t)); len(r.Changes) > 0 {
			t.Errorf("%s: %v differs once it is printed and loaded again:\n%s", key, value, r.Text())
		}
	})
}

func TestDiffSaysWhatAutoDoes(t *testing.T) {
	f := func(key string, value any, want string) {
		t.Helper()
		next := plainFile.with(key, value)
		if got := plainFile.diff(t, next).Text(); !strings.Contains(got, want) {
			t.Errorf("%s: %v lacks %q in:\n%s", key, value, want, got)
		}
		next.printed(t).review(t)
	}
	f("listeners[0].limits.header_timeout", "5s", "header_timeout: auto (1m, or 5s while the listener is more than half full) -> 5s")
	f("listeners[0].limits.header_timeout", "9s", "half full) -> 9s")
	f("pools[0].connections.max", 8, "auto (30s) -> auto (10s, or 500ms while")
	f("backpressure.global", true, "+ backpressure.queue.max_length: auto (10000)")
	f("routes[0].timeout", "${T:-auto}", "-> ${T:-auto}")
}
