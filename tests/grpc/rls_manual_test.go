package grpc

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	route "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	common "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/encoding/protojson"
)

// Envoy's own types read the manual's virtual host, and the manual's rules limit the descriptors that it makes.
func TestManualsRateLimitsMatchItsRules(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/rls.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```yaml[^\n]*\n(.*?)```").FindAllStringSubmatch(string(page), 3)
	_, rules, _ := strings.Cut(blocks[0][1], "\n")
	host := readVirtualHost(t, blocks[2][1])

	headers := map[string]string{"x-user": "ann", ":path": "/export/orders"}
	var descriptors []*common.RateLimitDescriptor
	for _, limit := range host.GetRateLimits() {
		var entries []string
		for _, action := range limit.GetActions() {
			from := action.GetRequestHeaders()
			entries = append(entries, from.GetDescriptorKey(), headers[from.GetHeaderName()])
		}
		descriptors = append(descriptors, hits(1, entries...))
	}
	startDecider(t, rlsListener+rules).want("OK 199, OK 49", descriptors...)
}

func readVirtualHost(t *testing.T, text string) *route.VirtualHost {
	t.Helper()
	var tree any
	if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
		t.Fatal(err)
	}
	asJSON, err := json.Marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	host := new(route.VirtualHost)
	if err := protojson.Unmarshal(asJSON, host); err != nil {
		t.Fatal(err)
	}
	if err := host.ValidateAll(); err != nil {
		t.Fatal(err)
	}
	return host
}
