//go:build linux

package kubernetes

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

var suiteFlags = flag.String("suite-flags", "", "further flags for the conformance suite, such as -run-test=HTTPRouteRetry")

const (
	conformanceReport = "../../bin/gateway-api-report.yaml"

	// The suite has 64 extended tests for HTTP. docs/gateway-api.md names the three that weir leaves out.
	leastExtendedHTTP = 61
)

type conformanceResults struct {
	Result     string
	Statistics struct {
		Passed  int `yaml:"Passed"`
		Failed  int `yaml:"Failed"`
		Skipped int `yaml:"Skipped"`
	}
}

// The suite takes the features to test from the status of the GatewayClass.
func TestGatewayAPIConformance(t *testing.T) {
	needGatewayAPI(t)
	// The suite has up to a dozen Gateways at once, and deletes most of them within seconds.
	installController(t, "gateways: {workload: {replicas: 1, shutdown: {delaySeconds: 0, timeoutSeconds: 1}}}")
	mustRun(t, "kubectl", "wait", "--for=condition=Accepted", "gatewayclass/weir")
	must(t, os.MkdirAll(filepath.Dir(conformanceReport), 0o755))
	must(t, os.RemoveAll(conformanceReport))

	version := strings.Fields(mustRun(t, "weir-controller", "--version"))[1]
	suite := exec.Command(binaryOf("conformance"), append([]string{
		"-test.v", "-test.timeout=20m",
		"-gateway-class=weir",
		"-conformance-profiles=GATEWAY-HTTP,GATEWAY-GRPC",
		"-usable-address=10.97.255.1",
		"-unusable-address=192.0.2.1",
		"-report-output=" + conformanceReport,
		"-organization=weir", "-project=weir", "-url=https://weir.invalid", "-contact=none", "-version=" + version,
	}, strings.Fields(*suiteFlags)...)...)
	must(t, startDaemon("conformance", suite))
	if err := suite.Wait(); err != nil {
		t.Errorf("the suite has failed, and conformance.log says why:\n%s", failedTests(t))
	}
	if *suiteFlags != "" {
		return
	}

	text, err := os.ReadFile(conformanceReport)
	must(t, err)
	var report struct {
		Profiles []struct {
			Name           string
			Core, Extended conformanceResults
		}
	}
	must(t, yaml.Unmarshal(text, &report))
	if len(report.Profiles) != 2 {
		t.Fatalf("the report has %d profiles, want HTTP and gRPC", len(report.Profiles))
	}
	for _, p := range report.Profiles {
		t.Logf("%s: core %+v, extended %+v", p.Name, p.Core.Statistics, p.Extended.Statistics)
		if p.Core.Result != "success" || p.Extended.Result != "success" {
			t.Errorf("%s: the results are %s and %s", p.Name, p.Core.Result, p.Extended.Result)
		}
		if passed := p.Extended.Statistics.Passed; p.Name == "GATEWAY-HTTP" && passed < leastExtendedHTTP {
			t.Errorf("%d extended tests for HTTP have passed, want %d", passed, leastExtendedHTTP)
		}
	}
}

func failedTests(t *testing.T) string {
	log, err := os.ReadFile(filepath.Join(dir, "conformance.log"))
	must(t, err)
	failures := slices.DeleteFunc(slices.Collect(strings.Lines(string(log))), func(line string) bool { return !strings.Contains(line, "--- FAIL") })
	return cmp.Or(strings.Join(failures, ""), string(log[max(len(log)-2000, 0):]))
}
