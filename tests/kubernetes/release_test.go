//go:build linux

package kubernetes

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"weir/internal/admin/api"
)

// release is an installation of the chart under the name weir.
type release struct {
	t         *testing.T
	namespace string
}

// install installs the chart in a new namespace, whose pods must meet the restricted Pod Security Standard.
func install(t *testing.T, namespace string, flags ...string) *release {
	t.Helper()
	mustRun(t, "kubectl", "create", "namespace", namespace)
	mustRun(t, "kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
	r := &release{t, namespace}
	r.helm("install", flags...)
	must(t, await("kube-proxy has the Services", func() error {
		return errors.Join(dial(r.host("weir")+":80"), dial(r.host("weir-admin")+":8080"))
	}))
	return r
}

func (r *release) helm(verb string, flags ...string) {
	r.t.Helper()
	mustRun(r.t, append([]string{"helm", verb, "weir", chart, "--namespace", r.namespace, "--wait", "--timeout=4m"}, flags...)...)
}

// upgrade changes values, and waits until just that many gateways are left.
func (r *release) upgrade(values string, gateways int) {
	r.t.Helper()
	r.helm("upgrade", "--reuse-values", "--set", values)
	awaitPods(r.t, r.namespace, gateways)
}

// awaitPods waits until a namespace has that many pods. None may have restarted.
func awaitPods(t *testing.T, namespace string, want int) {
	t.Helper()
	var pods struct {
		Items []struct {
			Status struct{ ContainerStatuses []struct{ RestartCount int } }
		}
	}
	must(t, await(fmt.Sprint(namespace, " has ", want, " pods"), func() error {
		err := call("GET", "/api/v1/namespaces/"+namespace+"/pods", nil, &pods)
		if err == nil && len(pods.Items) != want {
			err = fmt.Errorf("it has %d", len(pods.Items))
		}
		return err
	}))
	for _, p := range pods.Items {
		for _, c := range p.Status.ContainerStatuses {
			if c.RestartCount > 0 {
				t.Errorf("a pod in %s has restarted", namespace)
			}
		}
	}
}

func (r *release) host(service string) string {
	return service + "." + r.namespace + ".svc.cluster.local."
}

func (r *release) keys() map[string][]byte {
	data, err := secretData(r.namespace, "weir")
	must(r.t, err)
	return data
}

// weir runs a command against any of the gateways.
func (r *release) weir(command string) (string, error) {
	cmd := exec.Command("weir", append(strings.Fields(command), "--admin", "http://"+r.host("weir-admin")+":8080")...)
	cmd.Env = append(os.Environ(), "WEIR_TOKEN="+string(r.keys()["admin-token"]))
	return output(cmd)
}

func (r *release) weirJSON(command string, into any) error {
	out, err := r.weir(command + " --json")
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

// awaitHealthyStore waits until that many gateways follow the control store, and it has that many Raft members.
func (r *release) awaitHealthyStore(gateways, members int) {
	r.t.Helper()
	must(r.t, await("the control store is healthy", func() error {
		var view api.ControlView
		if err := r.weirJSON("control status", &view); err != nil {
			return err
		}
		lags := slices.ContainsFunc(view.Gateways, func(g api.ControlGateway) bool { return g.Health != api.HealthOK })
		if lags || len(view.Warnings) > 0 || len(view.Gateways) != gateways || len(view.Members) != members {
			return fmt.Errorf("%+v", view)
		}
		return nil
	}))
}

// awaitOutput waits until the output of a command has all texts. The command may fail.
func awaitOutput(t *testing.T, command func() (string, error), texts ...string) {
	t.Helper()
	must(t, await(fmt.Sprintf("the output has %q", texts), func() error {
		out, err := command()
		if err != nil {
			out = err.Error()
		}
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
			return fmt.Errorf("it is:\n%s", out)
		}
		return nil
	}))
}

// deployApplication runs testdata/orders.yaml in a namespace, and waits for its two pods.
func deployApplication(t *testing.T, namespace string) {
	t.Helper()
	if namespace != "default" {
		mustRun(t, "kubectl", "create", "namespace", namespace)
	}
	mustRun(t, "kubectl", "--namespace", namespace, "apply", "--filename", "testdata/orders.yaml")
	mustRun(t, "kubectl", "--namespace", namespace, "rollout", "status", "deployment/orders", "--timeout=3m")
}

// rollApplication replaces its pods, and waits until the old ones are gone.
func rollApplication(t *testing.T, namespace string) {
	t.Helper()
	mustRun(t, "kubectl", "--namespace", namespace, "rollout", "restart", "deployment/orders")
	mustRun(t, "kubectl", "--namespace", namespace, "rollout", "status", "deployment/orders", "--timeout=3m")
	awaitPods(t, namespace, 2)
}
