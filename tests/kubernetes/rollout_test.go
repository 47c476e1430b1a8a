//go:build linux

package kubernetes

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"
)

// cloudBalancer stands in for a cloud's load balancer. It checks each pod every 10 s, and needs two results to change its mind.
// It learns from Kubernetes only that a pod exists, and never tries a second pod.
type cloudBalancer struct {
	namespace       string
	port, probePort string

	mu        sync.Mutex
	isHealthy map[string]bool // by the pod's address
}

// start returns the balancer's URL, once a pod is healthy.
func (b *cloudBalancer) start(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	b.isHealthy = map[string]bool{}
	go b.discover(t.Context())
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go b.forward(client)
		}
	}()
	must(t, await("a pod is healthy", func() error {
		_, err := b.pick()
		return err
	}))
	return "http://" + listener.Addr().String()
}

func (b *cloudBalancer) discover(ctx context.Context) {
	isKnown := map[string]bool{"": true}
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		var pods struct {
			Items []struct{ Status struct{ PodIP string } }
		}
		if call("GET", "/api/v1/namespaces/"+b.namespace+"/pods", nil, &pods) != nil {
			continue
		}
		for _, pod := range pods.Items {
			if address := pod.Status.PodIP; !isKnown[address] {
				isKnown[address] = true
				go b.check(ctx, address)
			}
		}
	}
}

func (b *cloudBalancer) check(ctx context.Context, address string) {
	client := http.Client{Transport: newConnections, Timeout: 2 * time.Second}
	ticks := time.Tick(10 * time.Second)
	for last := false; ctx.Err() == nil; <-ticks {
		isReady := false
		if response, err := client.Get("http://" + net.JoinHostPort(address, b.probePort) + "/readyz"); err == nil {
			isReady = response.StatusCode == http.StatusOK
			response.Body.Close()
		}
		if isReady == last {
			b.mu.Lock()
			b.isHealthy[address] = isReady
			b.mu.Unlock()
		}
		last = isReady
	}
}

func (b *cloudBalancer) pick() (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var healthy []string
	for address, isHealthy := range b.isHealthy {
		if isHealthy {
			healthy = append(healthy, address)
		}
	}
	if healthy == nil {
		return "", errors.New("no pod is healthy")
	}
	return net.JoinHostPort(healthy[rand.IntN(len(healthy))], b.port), nil
}

func (b *cloudBalancer) forward(client net.Conn) {
	defer client.Close()
	address, err := b.pick()
	if err != nil {
		return
	}
	pod, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return
	}
	go func() {
		io.Copy(pod, client)
		pod.Close()
	}()
	io.Copy(client, pod)
}

func TestRolloutBehindACloudBalancer(t *testing.T) {
	needCluster(t)
	const values = "{replicas: 2, raft: {members: 1}, service: {type: NodePort}, config: {routes: [{name: all, respond: {body: ok}}]}}"
	r := install(t, "cloud", "--values", save(t, "values.yaml", values))
	balancer := &cloudBalancer{namespace: r.namespace, port: "8000", probePort: "8081"}
	startLoad(t, balancer.start(t), "").during(t, "a rollout", func() { r.upgrade("podAnnotations.version=two", 2) })
}

func TestGatewayAPIPodsSuitACloud(t *testing.T) {
	needGatewayAPI(t)
	const team = "rollout"
	g := createGateway(t, team)
	apply(t, startBackend(t).service(team, "app")+g.route(team, "app", toApp))
	g.awaitOnEveryPod("/app", "200 OK")
	balancer := &cloudBalancer{namespace: team, port: "80", probePort: "19001"}
	traffic := startLoad(t, balancer.start(t)+"/app", "")

	const annotation = "service.beta.kubernetes.io/aws-load-balancer-scheme"
	template := func() string { return g.kubectl("get", "deployment/public-weir", "--output=jsonpath={.spec.template}") }
	before := template()
	g.kubectl("patch", "gateway/public", "--type=merge", `--patch={"spec": {"infrastructure": {"annotations": {"`+annotation+`": "internal"}}}}`)
	awaitOutput(t, g.show("service/public-weir"), annotation)
	if template() != before {
		t.Error("a Service annotation replaces the pods")
	}

	traffic.during(t, "a rollout that a quota holds up", func() {
		g.kubectl("create", "quota", "pods", "--hard=pods=3")
		g.kubectl("wait", "quota/pods", "--for=jsonpath={.status.used.pods}=3")
		g.kubectl("rollout", "restart", "deployment/public-weir")
		awaitOutput(t, g.show("gateway/public"), "cannot create pods", "quota")
		g.kubectl("delete", "quota/pods")
		g.awaitRollout()
		awaitPods(t, team, 3)
	})

	var monitor struct {
		Spec struct{ Selector map[string]map[string]string }
	}
	manifest := mustRun(t, "helm", "template", "weir", controllerChart, "--set=podMonitor.enabled=true", "--show-only=templates/podmonitor.yaml")
	must(t, yaml.Unmarshal([]byte(manifest), &monitor))
	var labels []string
	for key, value := range monitor.Spec.Selector["matchLabels"] {
		labels = append(labels, key+"="+value)
	}
	ports := g.kubectl("get", "pods", "--selector="+strings.Join(labels, ","), "--output=jsonpath={..ports[*].name}")
	if labels == nil || ports != "metrics metrics metrics" {
		t.Errorf("the PodMonitor selects %v, and finds the ports %q", labels, ports)
	}
}
