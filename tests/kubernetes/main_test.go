//go:build linux

package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
)

const (
	enabledVariable = "TEST_KUBERNETES"
	dirVariable     = "TEST_KUBERNETES_DIR" // set only inside the namespaces

	chart = "../../deploy/helm/weir"

	installHint = "on Debian: scripts/deps.sh kubernetes; " +
		"the others are in conda-forge's kubernetes-server, kubernetes-client, kubernetes-helm and coredns"
)

var (
	dir        = os.Getenv(dirVariable) // holds the logs, and the binary under test as bin/weir
	skipReason string                   // of all tests
	noCluster  string                   // why the tests that need a cluster are skipped
)

func TestMain(m *testing.M) {
	if spec := os.Getenv(containerVariable); spec != "" {
		exitOn(enterContainer(spec))
	}
	switch {
	case dir != "", !isEnabled():
	case missing("helm") != "":
		skipReason = missing("helm")
	default:
		os.Exit(prepareAndRun(m))
	}
	m.Run()
}

func isEnabled() bool { return dir != "" || os.Getenv(enabledVariable) != "" }

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// prepareAndRun provides the binary, and runs the tests: in namespaces if this machine can hold a cluster.
func prepareAndRun(m *testing.M) (code int) {
	var err error
	dir, err = os.MkdirTemp("", "weir-kubernetes-")
	exitOn(err)
	exitOn(provideBinary())
	exitOn(os.Setenv("PATH", filepath.Dir(weirBinary())+":"+os.Getenv("PATH")))
	if noCluster = whyNoCluster(); noCluster != "" {
		code = m.Run()
	} else if err := provideGatewayAPI(); err != nil {
		exitOn(err)
	} else if err := runInNamespaces(); err != nil {
		fmt.Println("the logs of the cluster and its pods are in", dir)
		return 1
	}
	exitOn(os.RemoveAll(dir))
	return code
}

func binaryOf(program string) string { return filepath.Join(dir, "bin", program) }

func weirBinary() string { return binaryOf("weir") }

// provideBinary copies WEIR_BIN, or else builds weir.
func provideBinary() error {
	argv := []string{"go", "build", "-o", weirBinary(), "weir"}
	if given := os.Getenv("WEIR_BIN"); given != "" {
		argv = []string{"install", "-D", given, weirBinary()}
	}
	if _, err := run(argv...); err != nil {
		return err
	}
	return os.Chmod(weirBinary(), 0o755) // pods run as another user
}

func missing(programs ...string) string {
	var absent []string
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			absent = append(absent, name)
		}
	}
	if absent == nil {
		return ""
	}
	return "needs " + strings.Join(absent, ", ") + " in the PATH; " + installHint
}

func whyNoCluster() string {
	why := missing("etcd", "kube-apiserver", "kube-controller-manager", "kube-proxy", "kubectl", "coredns", "nft", "ip", "nsenter", "unshare", "openssl")
	if why != "" {
		return why
	}
	if os.Geteuid() != 0 {
		return "needs root, to give pods their own networks and users"
	}
	if _, err := run("unshare", "--net", "--mount", "--pid", "--fork", "nft", "list", "ruleset"); err != nil {
		return "needs namespaces and nftables, which a container has only if it is privileged: " + err.Error()
	}
	return ""
}

func runInNamespaces() error {
	runtime.LockOSThread() // Pdeathsig follows the thread
	cmd := exec.Command("unshare", append([]string{"--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"}, os.Args...)...)
	cmd.Env = []string{
		dirVariable + "=" + dir,
		gatewayAPIVariable + "=" + os.Getenv(gatewayAPIVariable),
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + dir, // the developer's kubeconfig, proxies and WEIR_ variables must not apply
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

// needHelm makes the test parallel, or skips it.
func needHelm(t *testing.T) {
	if !isEnabled() {
		need.Target(t, "test-kubernetes")
	}
	if skipReason != "" {
		t.Skip(skipReason)
	}
	t.Parallel()
}

// needCluster does the same, and waits for the cluster that all tests share.
func needCluster(t *testing.T) {
	if noCluster != "" {
		t.Skip(noCluster)
	}
	needHelm(t)
	must(t, clusterIsUp())
}

// run returns a command's standard output. An error includes all that it wrote.
func run(argv ...string) (string, error) { return output(exec.Command(argv[0], argv[1:]...)) }

func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, exit.Stderr)
	}
	return string(out), err
}

func mustRun(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := run(argv...)
	must(t, err)
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await calls try until it succeeds, for up to two minutes.
func await(what string, try func() error) error {
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Second / 2) {
		err := try()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("waited in vain until %s: %w", what, err)
		}
	}
}

// save writes a file that lasts as long as the test, and returns its path.
func save(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
