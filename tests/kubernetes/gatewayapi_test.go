//go:build linux

package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"weir/internal/base/need"
)

const (
	// gatewayAPIVariable enables the tests named TestGatewayAPI…, which need programs that take minutes to build.
	gatewayAPIVariable = "TEST_GATEWAY_API"

	controllerModule = "../../controller"
	controllerChart  = "../../deploy/helm/weir-controller"
)

// gatewayCRDs returns the directory with the Gateway API's CRDs, which has standard/ and experimental/.
func gatewayCRDs() string { return filepath.Join(dir, "crds") }

// provideGatewayAPI builds the controller, the conformance suite and its backend, and copies the CRDs of the same release.
func provideGatewayAPI() error {
	if os.Getenv(gatewayAPIVariable) == "" {
		return nil
	}
	for _, args := range [][]string{
		{"build", "-o", binaryOf("weir-controller"), "."},
		{"build", "-o", binaryOf("echo-basic"), "sigs.k8s.io/gateway-api-conformance-images/echo-basic"},
		{"test", "-c", "-vet=off", "-tags=conformance", "-o", binaryOf("conformance"), "./conformance"},
	} {
		if _, err := run(append([]string{"go", "-C", controllerModule}, args...)...); err != nil {
			return err
		}
	}
	source, err := run("go", "-C", controllerModule, "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api")
	if err != nil {
		return err
	}
	return os.CopyFS(gatewayCRDs(), os.DirFS(filepath.Join(strings.TrimSpace(source), "config", "crd")))
}

// needGatewayAPI waits for the cluster, or skips the test. These tests run one at a time, because they measure times, stop the
// controller and cut off the API server.
func needGatewayAPI(t *testing.T) {
	if os.Getenv(gatewayAPIVariable) == "" || !isEnabled() {
		need.Target(t, "test-gateway-api")
	}
	if why := skipReason + noCluster; why != "" {
		t.Skip(why)
	}
	must(t, clusterIsUp())
	must(t, crdsAreInstalled())
}

// The tests of sessionPersistence need the experimental CRDs.
var crdsAreInstalled = sync.OnceValue(func() error {
	return runAll(
		"kubectl apply --server-side --kustomize "+filepath.Join(gatewayCRDs(), "experimental"),
		"kubectl wait --for=condition=Established crd --all",
	)
})

const controllerNamespace = "weir-system"

// installController installs or upgrades the chart. Its pod must meet the restricted Pod Security Standard.
func installController(t *testing.T, values string) {
	t.Helper()
	apply(t, namespaceYAML(controllerNamespace))
	mustRun(t, "helm", "upgrade", "--install", "weir", controllerChart, "--namespace", controllerNamespace, "--wait", "--timeout=4m",
		"--reset-values", "--values", save(t, "values.yaml", values))
}

func namespaceYAML(name string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}}", name)
}

// apply applies manifests, which may hold several documents.
func apply(t *testing.T, manifests string) {
	t.Helper()
	_, err := tryApply(manifests)
	must(t, err)
}

func tryApply(manifests string) (string, error) {
	cmd := exec.Command("kubectl", "apply", "--server-side", "--force-conflicts", "--filename=-")
	cmd.Stdin = strings.NewReader("---\n" + manifests)
	return output(cmd)
}
