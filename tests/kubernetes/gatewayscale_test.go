//go:build linux

package kubernetes

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"
)

// Ten teams have 100 routes and 20 Services each, and a limit on every tenth route. One team also has an invalid route.
func TestGatewayAPIThousandRoutes(t *testing.T) {
	needGatewayAPI(t)
	const teams, routesPerTeam, servicesPerTeam, newRoutes = 10, 100, 20, 15
	g := createGateway(t, "scale")
	app := startBackend(t)
	var manifests strings.Builder
	for i := range teams {
		team := fmt.Sprint("team-", i)
		manifests.WriteString("\n---\n" + namespaceYAML(team))
		for j := range servicesPerTeam {
			manifests.WriteString(app.service(team, fmt.Sprint("app-", j)))
		}
		for j := range routesPerTeam {
			name := fmt.Sprintf("r-%d-%d", i, j)
			manifests.WriteString(g.route(team, name, fmt.Sprintf("backendRefs: [{name: app-%d, port: 80}]", j%servicesPerTeam)))
			if j%10 == 0 {
				manifests.WriteString(policy(team, "HTTPRoute", name, "limits: [{name: all, dimensions: [ip], limit: 1000}]"))
			}
		}
	}
	const toFirst = "backendRefs: [{name: app-0, port: 80}]"
	manifests.WriteString(g.route("team-9", "invalid", toFirst+", "+strings.Replace(echoing("no host"), "X-Echo", "Host", 1)))
	apply(t, manifests.String())
	t.Cleanup(func() {
		for i := range teams {
			must(t, call("DELETE", fmt.Sprintf("/apis/gateway.networking.k8s.io/v1/namespaces/team-%d/httproutes", i), nil, nil))
		}
	})
	g.awaitOnEveryPod("/invalid", "500 ")
	awaitOutput(t, func() (string, error) {
		return run("kubectl", "--namespace=team-9", "get", "httproute/invalid", "--output=yaml")
	}, "UnsupportedValue")

	traffic := startLoad(t, g.url+"/r-0-0", "")
	pods := g.podURLs()
	traffic.during(t, "new routes", func() {
		var delays []time.Duration
		for i := range newRoutes {
			name := fmt.Sprint("new-", i)
			delays = append(delays, timeToServe(t, g.route("team-1", name, toFirst), pods, "/"+name))
			time.Sleep(time.Second)
		}
		slices.Sort(delays)
		t.Logf("a new route serves on all three pods after %v in the median, and after %v at most", delays[newRoutes/2], delays[newRoutes-1])
		if delays[newRoutes-1] > time.Second {
			t.Errorf("new routes took %v, want a second at most", delays)
		}
	})
	traffic.during(t, "edits of the loaded route", func() {
		// The last backend is in a namespace that the pods are not yet allowed to watch.
		apply(t, namespaceYAML("moved")+app.service("moved", "app")+`---
{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {namespace: moved, name: team},
  spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: team-0}], to: [{group: "", kind: Service}]}}`+app.service("team-0", "unused"))
		for i, backends := range []string{
			"{name: app-1, port: 80}",
			"{name: app-1, port: 80, weight: 9}, {name: unused, port: 80}",
			"{namespace: moved, name: app, port: 80}",
		} {
			apply(t, g.route("team-0", "r-0-0", fmt.Sprintf("backendRefs: [%s], %s", backends, echoing(fmt.Sprint(i)))))
			g.awaitOnEveryPod("/r-0-0", fmt.Sprint("echo: ", i))
		}
	})
	traffic.during(t, "a new port", func() {
		apply(t, `{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: {namespace: team-2, name: port},
  spec: {parentRef: {namespace: scale, name: public}, listeners: [{name: http, port: 8080, protocol: HTTP}]}}`)
		awaitOutput(t, fetch(g.url+":8080/"), "404")
	})
	awaitPods(t, "scale", 3)
}

// timeToServe creates a route, and returns the time from the request to the API server until the last pod serves the path.
func timeToServe(t *testing.T, manifest string, pods []string, path string) time.Duration {
	var route object
	must(t, yaml.Unmarshal([]byte(manifest), &route))
	namespace := route["metadata"].(object)["namespace"]
	began := time.Now()
	must(t, call("POST", fmt.Sprintf("/apis/gateway.networking.k8s.io/v1/namespaces/%s/httproutes", namespace), route, nil))
	for _, url := range pods {
		for _, err := post(http.DefaultTransport, url+path, ""); err != nil; _, err = post(http.DefaultTransport, url+path, "") {
			if time.Since(began) > time.Minute {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	return time.Since(began).Round(time.Millisecond)
}
