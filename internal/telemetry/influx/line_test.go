package influx

import (
	"math"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"pgregory.net/rapid"

	"weir/internal/telemetry"
)

func TestLine(t *testing.T) {
	s := telemetry.Sample{Name: "weir_queue_depth", Labels: []telemetry.Label{{Name: "pool", Value: "a b"}, {Name: "empty"}}}
	tags := []telemetry.Label{{Name: "pool", Value: "hidden"}, {Name: "k=,", Value: `c\`}}
	const series = `weir_queue,k\=\,=c%5C,pool=a\ b `
	for value, want := range map[float64]string{
		1e15: series + "depth=1000000000000000 7000000000\n", -0.5: series + "depth=-0.5 7000000000\n", math.NaN(): "", math.Inf(1): "",
	} {
		s.Value = value
		if got := string(appendLine(nil, s, tags, time.Unix(7, 1))); got != want {
			t.Errorf("%v: got %q, want %q", value, got, want)
		}
	}
}

func TestAnyNameCanBeRestored(t *testing.T) {
	wellFormed, code := regexp.MustCompile(`^([^\\,= \x00-\x1f]|\\[^\\"\x00-\x1f])*$`), regexp.MustCompile(`%[0-9A-F]{2}`)
	rapid.Check(t, func(t *rapid.T) {
		name := strings.Join(rapid.SliceOf(rapid.SampledFrom(strings.Split("\\|,|=| |\"|\n|\r|%|5C|0|é|\xff|n", "|"))).Draw(t, "name"), "")
		sent := appendEscaped(nil, name)
		stored := strings.NewReplacer(`\,`, ",", `\=`, "=", `\ `, " ").Replace(string(sent))
		restored := code.ReplaceAllStringFunc(stored, func(s string) string { s, _ = url.PathUnescape(s); return s })
		if !wellFormed.Match(sent) || !utf8.Valid(sent) || restored != name {
			t.Fatalf("%q is sent as %q and restored as %q", name, sent, restored)
		}
	})
}
