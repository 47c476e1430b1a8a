package discovery

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestSelection(t *testing.T) {
	const (
		http     = `"ports": [{"name": "http", "port": 8080}]`
		twoPorts = `"ports": [{"name": "http", "port": 8080}, {"name": "admin", "port": 9090}, {"name": "dns", "port": 53, "protocol": "UDP"}]`

		ready    = `{"addresses": ["10.0.0.1"], "conditions": {"ready": true}}`
		unknown  = `{"addresses": ["10.0.0.2", "10.0.0.9"], "conditions": {}}`
		starting = `{"addresses": ["10.0.0.3"], "conditions": {"ready": false, "serving": false}}`
		leaving  = `{"addresses": ["10.0.0.4"], "conditions": {"ready": false, "serving": true, "terminating": true}}`
		left     = `{"addresses": ["10.0.0.5"], "conditions": {"ready": false, "serving": false, "terminating": true}}`
		// With publishNotReadyAddresses, a terminating pod stays ready.
		published = `{"addresses": ["10.0.0.6"], "conditions": {"ready": true, "serving": true, "terminating": true}}`
	)
	slice := func(addressType, ports string, pods ...string) string {
		return fmt.Sprintf(`{"addressType": %q, %s, "endpoints": [%s]}`, addressType, ports, strings.Join(pods, ","))
	}
	v6 := slice("IPv6", http, `{"addresses": ["fd00::1"]}`)
	f := func(s selection, want string, texts ...string) {
		t.Helper()
		all := map[string]endpointSlice{}
		for i, text := range texts {
			var decoded endpointSlice
			if err := json.Unmarshal([]byte(text), &decoded); err != nil {
				t.Fatal(err)
			}
			all[fmt.Sprint(i)] = decoded
		}
		a := s.endpoints(all)
		got := addresses(a.endpoints)
		if got == "" {
			got = a.whyEmpty
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	var auto selection
	f(auto, "10.0.0.1:8080 10.0.0.2:8080", slice("IPv4", http, ready, unknown, starting, leaving, left, published))
	f(auto, "10.0.0.4:8080", slice("IPv4", http, starting, leaving, left))
	f(auto, "no pods are ready", slice("IPv4", http, starting, left, `{"addresses": []}`, `{"addresses": ["x"]}`))
	f(auto, "no pods are ready", slice("IPv4", `"ports": null`))
	f(auto, "no EndpointSlice found: check the Service's name and namespace")

	f(selection{port: "admin"}, "10.0.0.1:9090", slice("IPv4", twoPorts, ready))
	f(selection{port: "8080"}, "10.0.0.1:8080", slice("IPv4", twoPorts, ready))
	f(selection{port: "7000"}, "10.0.0.1:7000", slice("IPv4", `"ports": []`, ready))
	f(selection{port: "http"}, "10.0.0.1:8080 10.0.0.2:81", slice("IPv4", http, ready), slice("IPv4", `"ports": [{"name": "http", "port": 81}]`, unknown))
	f(auto, "the Service has several ports: set `port` to one of http, admin", slice("IPv4", twoPorts, ready))
	f(selection{port: "dns"}, "the pods have no port dns: set `port` to one of http, admin", slice("IPv4", twoPorts, ready))

	f(auto, "10.0.0.1:8080", slice("IPv4", `"ports": [{"name": "admin", "port": 9090}, {"name": "", "port": 8080}]`, ready))

	f(auto, "[fd00::1]:8080", v6)
	f(auto, "[fd00::1]:8080", v6, slice("IPv4", http))
	f(auto, "10.0.0.1:8080", slice("IPv6", http), slice("IPv4", http, `{"addresses": ["10.0.0.1"]}`))
	f(selection{family: "ipv4"}, "10.0.0.1:8080", v6, slice("IPv4", http, ready))
	f(selection{family: "ipv6"}, "[fd00::1]:8080", v6, slice("IPv4", http, ready))
	f(selection{family: "ipv4"}, "the Service has no IPv4 addresses", v6, slice("FQDN", http, `{"addresses": ["example.com"]}`))
}
