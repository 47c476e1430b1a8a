//go:build linux

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// spendOnEveryPod sends requests to the pods in turn, and returns how many have passed.
func (g *gateway) spendOnEveryPod(path, tenant string, requests int) (passed int) {
	g.t.Helper()
	urls := g.podURLs()
	for i := range requests {
		passed += spend(g.t, urls[i%len(urls)]+path, tenant, 1)
	}
	return passed
}

func TestGatewayAPISharesLimitsAndPermits(t *testing.T) {
	needGatewayAPI(t)
	const team, permits = "sharing", 2
	g := createGatewayWith(t, team, quickRollouts) // The rollout must fit into the limit's window.
	app, slow := startBackend(t), startBackend(t)
	slow.delay.Store(100)
	apply(t, app.service(team, "app")+slow.service(team, "slow")+
		policy(team, "HTTPRoute", "bucket", "limits: [{name: five, dimensions: [tenant], limit: 5, window: 1m}]")+
		policy(team, "HTTPRoute", "window", "limits: [{name: five, dimensions: [tenant], algorithm: sliding_window, limit: 5, window: 1m}]")+
		policy(team, "Service", "slow", fmt.Sprintf("connections: {max: %d, queue_timeout: 15s}", permits)))
	routes := func(version string) {
		toSlow := "backendRefs: [{name: slow, port: 80}], "
		apply(t, g.route(team, "bucket", toApp)+g.route(team, "window", toApp+", "+echoing(version))+
			g.route(team, "slow", toSlow+echoing(version))+g.route(team, "other", toSlow+"timeouts: {request: 20s}")+
			g.route(team, version, toApp+", "+echoing(version)))
		g.awaitOnEveryPod("/"+version, "echo: "+version)
	}
	routes("v1")

	// Two routes with different timeouts lead to the slow Service, and together offer it eight times its permits.
	first, second := startLoad(t, g.url+"/slow", ""), startLoad(t, g.url+"/other", "")
	step := func(name string, change func()) {
		t.Helper()
		slow.peak.Store(0)
		began := time.Now()
		before := g.spendOnEveryPod("/window", name, 3)
		first.during(t, name, func() { second.during(t, name, change) })
		after := g.spendOnEveryPod("/window", name, 12)
		if took := time.Since(began); took > 55*time.Second {
			t.Fatalf("%s took %v, so the window has moved on", name, took)
		}
		if before != 3 || after != 2 {
			t.Errorf("%s: %d requests passed before and %d after, want 3 and 2", name, before, after)
		}
		if passed := g.spendOnEveryPod("/bucket", name, 15); passed != 5 {
			t.Errorf("%s: %d requests have passed the token bucket, want 5", name, passed)
		}
		if peak := slow.peak.Load(); peak != permits {
			t.Errorf("%s: the Service had %d requests at once, want %d", name, peak, permits)
		}
	}
	step("no change", func() { time.Sleep(3 * time.Second) })
	step("route edits", func() {
		for _, version := range []string{"v2", "v3", "v4"} {
			routes(version)
		}
	})
	step("a rollout", func() {
		g.kubectl("rollout", "restart", "deployment/public-weir")
		g.awaitRollout()
		awaitPods(t, team, 3)
	})
}

func TestGatewayAPIOutages(t *testing.T) {
	needGatewayAPI(t)
	const team = "outages"
	g := createGatewayWith(t, team, quickRollouts)
	apply(t, startBackend(t).service(team, "app")+g.route(team, "before", toApp))
	g.awaitOnEveryPod("/before", "200 OK")
	traffic := startLoad(t, g.url+"/before", "")
	scaleController := func(replicas int) {
		mustRun(t, "kubectl", "--namespace", controllerNamespace, "scale", "deployment/weir-controller", fmt.Sprint("--replicas=", replicas))
		awaitPods(t, controllerNamespace, replicas)
	}

	traffic.during(t, "new pods without the controller", func() {
		scaleController(0)
		g.kubectl("rollout", "restart", "deployment/public-weir")
		g.awaitRollout()
		awaitPods(t, team, 3)
	})
	traffic.during(t, "the controller's return", func() {
		apply(t, g.route(team, "meanwhile", toApp))
		scaleController(1)
		g.awaitOnEveryPod("/meanwhile", "200 OK")
	})
	// The first rule is an API server that has stopped, and the second one is a network that loses its packets.
	for i, verdict := range []string{"reject with tcp reset", "drop"} {
		traffic.during(t, "no API server: "+verdict, func() {
			mustRun(t, "nft", "table ip outage { chain input { type filter hook input priority 0; iifname "+bridge+" tcp dport 6443 "+verdict+"; }; }")
			defer mustRun(t, "nft", "delete table ip outage")
			apply(t, g.route(team, fmt.Sprint("cut-off-", i), toApp))
			time.Sleep(20 * time.Second)
			g.awaitOnEveryPod(fmt.Sprint("/cut-off-", i), "404")
		})
		traffic.during(t, "the API server's return", func() {
			g.awaitOnEveryPod(fmt.Sprint("/cut-off-", i), "200 OK")
			time.Sleep(time.Second)
		})
	}
	awaitPods(t, team, 3)
}

func TestGatewayAPIKeepsTeamsApart(t *testing.T) {
	needGatewayAPI(t)
	g := createGateway(t, "edge")
	app := startBackend(t)
	describe := func(args ...string) func() (string, error) {
		return func() (string, error) { return run(append([]string{"kubectl", "get", "--output=json"}, args...)...) }
	}
	apply(t, namespaceYAML("good")+app.service("good", "app")+g.route("good", "good", toApp))
	g.awaitOnEveryPod("/good", "200 OK")
	awaitOutput(t, describe("--namespace=good", "httproute/good"), `"reason": "Accepted"`)
	version := func() string {
		return mustRun(t, "kubectl", "--namespace=good", "get", "httproute/good", "--output=jsonpath={.metadata.resourceVersion}")
	}
	before := version()

	const text = "${POD_IP} $${ip} ${host} file:/var/run/secrets/weir/cluster-key"
	const toGood = "backendRefs: [{namespace: good, name: app, port: 80}]"
	apply(t, namespaceYAML("bad")+app.service("bad", "app")+
		g.route("bad", "host", toApp+", "+strings.Replace(echoing("no host"), "X-Echo", "Host", 1))+
		g.route("bad", "taken", toGood)+
		g.route("bad", "limited", toApp)+policy("bad", "HTTPRoute", "limited", "limits: [{name: a, limit: 5, window: soon}]")+
		strings.Replace(g.route("bad", "star", toApp), "/star", `"/a*b/:c"`, 1)+
		g.route("bad", "text", toApp+", "+echoing(text)))
	g.awaitOnEveryPod("/text", "echo: "+text)
	for path, want := range map[string]string{"/host": "500", "/taken": "500", "/limited": "500", "/a*b/:c": "200", "/axb/d": "404", "/good": "200"} {
		g.awaitOnEveryPod(path, want+" ")
	}
	// The fields that one team matches or writes must reach another team's backend as they are.
	apply(t, strings.Replace(g.route("bad", "fields", toApp+", "+strings.Replace(echoing("a"), "X-Echo", "X_Echo", 1)),
		"/fields}", `/fields}, queryParams: [{name: id, value: "1"}], headers: [{name: X_Echo, value: a}]}, {path: {value: /ready}`, 1))
	g.awaitOnEveryPod("/ready", "200 OK")
	awaitOutput(t, func() (string, error) { return run("curl", "-s", "-H", "X-Echo: kept", g.url+"/good?id=1&id=2") }, "echo: kept")
	awaitOutput(t, describe("--namespace=bad", "weirpolicy/limited"), `\"soon\" is not a valid duration`)
	awaitOutput(t, describe("--namespace=bad", "httproute/host"), "is not a valid host")
	if version() != before {
		t.Error("the good team's route has a new status")
	}

	const grant = `{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {namespace: good, name: bad},
  spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: bad}], to: [{group: "", kind: Service}]}}`
	apply(t, grant)
	g.awaitOnEveryPod("/taken", "200 OK")
	mustRun(t, "kubectl", "--namespace=good", "delete", "referencegrant/bad")
	g.awaitOnEveryPod("/taken", "500 ")

	// The API server refuses the Policies that could never work.
	for manifest, want := range map[string]string{
		policy("bad", "HTTPRoute", "text", "limits: [{name: a, limit: 5, dimension: [ip]}]"): "dimension",
		policy("bad", "HTTPRoute", "text", "limits: [{name: a, limit: 5, routes: [good]}]"):  "routes",
		policy("bad", "HTTPRoute", "text", "connections: {max: 1}"):                          "only to a Service",
		policy("bad", "Service", "app", "priority: high"):                                    "only to a Gateway or a route",
	} {
		if _, err := tryApply(manifest); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q for%s", err, want, manifest)
		}
	}

	// A Gateway can't take over an object that has the name of one of its own.
	apply(t, `{apiVersion: v1, kind: Secret, metadata: {namespace: bad, name: own-weir-config}, stringData: {password: kept}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: bad, name: own},
  spec: {gatewayClassName: weir, listeners: [{name: http, port: 80, protocol: HTTP}]}}`)
	awaitOutput(t, describe("--namespace=bad", "gateway/own"), "does not belong to the Gateway")
	mustRun(t, "kubectl", "--namespace=bad", "delete", "gateway/own")
	if data, err := secretData("bad", "own-weir-config"); err != nil || len(data) != 1 || string(data["password"]) != "kept" {
		t.Errorf("the Secret has %q, %v", data, err)
	}

	// The pods can read neither Secrets nor the endpoints of namespaces without a backend.
	for question, want := range map[string]string{
		"list endpointslices --namespace=good":           "yes",
		"list endpointslices --namespace=default":        "no",
		"get secret/public-weir-config --namespace=edge": "yes",
		"list secrets --namespace=edge":                  "no",
	} {
		answer, _ := run(strings.Fields("kubectl auth can-i --as=system:serviceaccount:edge:public-weir " + question)...)
		if strings.TrimSpace(answer) != want {
			t.Errorf("can the pods %s? Got %q, want %s", question, answer, want)
		}
	}
	g.kubectl("delete", "gateway/public")
	awaitOutput(t, describe("--namespace=good", "rolebindings"), `"items": []`)
	awaitPods(t, "edge", 0)
	g.kubectl("get", "secret/public-weir-keys")
}
