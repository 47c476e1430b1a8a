package parameters

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func configMaps(key string, texts ...string) (sources []*corev1.ConfigMap) {
	for _, text := range texts {
		sources = append(sources, &corev1.ConfigMap{Data: map[string]string{key: text}})
	}
	return sources
}

func TestValuesKeepTheirMeaning(t *testing.T) {
	for want, texts := range map[string][]string{
		`{}`: {"", "# nothing"},
		`{"a":"1.10","b":"2026-01-01","c":"010","d":5,"e":".inf"}`: {"{a: 1.10, b: 2026-01-01, c: 010, d: 5, e: .inf}"},
		`{"200":"no","mode":"off","on":true}`:                      {"{on: true, mode: off, 200: no}"},
		`{"a":{"x":1},"b":{"x":1,"y":2}}`:                          {"a: &a {x: 1}\nb: {<<: *a, y: 2}"},
		`{"a":"b","c":"d"}`:                                        {"\ufeffa: b\r\nc: d\r\n"},
		`{"a":{"x":1,"y":3},"list":[3]}`:                           {"{a: {x: 1, y: 2}, list: [1, 2]}", "{a: {y: 3}, list: [3]}"},
		`{"allow":null}`:                                           {"a: 1", "{a: null, allow: }"},
	} {
		p, err := Read(configMaps(listenerKey, texts...)...)
		if err != nil {
			t.Fatalf("%q: %v", texts, err)
		}
		if got, _ := json.Marshal(p.Listener); string(got) != want {
			t.Errorf("%q: got %s, want %s", texts, got, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, tc := range [][3]string{
		{configKey, "[a]", "expected a mapping"},
		{configKey, "a: 1\nb: c: d\n", "line 2"},
		{configKey, "{a: 1, a: 2}", "already defined"},
		{configKey, "{a: &n 1, b: {*n : 2}}", "plain text"},
		{configKey, "cluster: {join: [a]}", "cluster.join cannot be set"},
		{listenerKey, "tls: true", "use the listener's protocol"},
		{workloadKey, "image: other", `unknown field "image"`},
		{workloadKey, "replicas: -1", "negative"},
		{workloadKey, "service: {type: ExternalName}", "use LoadBalancer"},
		{workloadKey, "secrets: [../weir]", "not the name of a Secret"},
	} {
		if _, err := Read(configMaps(tc[0], tc[1])...); err == nil || !strings.Contains(err.Error(), tc[2]) {
			t.Errorf("%s: got %v, want %q", tc[1], err, tc[2])
		}
	}
}
