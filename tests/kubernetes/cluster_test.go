//go:build linux

package kubernetes

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	nodeName  = "node"
	nodeIP    = "10.244.0.1"
	apiServer = nodeIP + ":6443"
	bridge    = "pods"
)

var adminToken = rand.Text()

// One self-signed certificate serves as the authority, for the API server and the kubelet, and to sign tokens.
func certFile() string { return filepath.Join(dir, "ca.crt") }
func keyFile() string  { return filepath.Join(dir, "ca.key") }

func kubeconfig() string { return filepath.Join(dir, ".kube", "config") }

// clusterIsUp starts the cluster. It needs no stopping, because its processes end with their namespace.
var clusterIsUp = sync.OnceValue(func() error {
	for _, step := range []func() error{writeFiles, createNetwork, startControlPlane, startKubelet, startLoadBalancer, startServices} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
})

func resolvConf(namespace string) string {
	return fmt.Sprintf("nameserver %s\nsearch %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n", nodeIP, namespace)
}

func writeFiles() error {
	files := map[string]string{
		"resolv.conf": resolvConf("default"),
		"tokens":      adminToken + ",admin,1,system:masters\n",
		"Corefile":    fmt.Sprintf(". {\n kubernetes cluster.local {\n  kubeconfig %s test\n }\n}\n", kubeconfig()),
		".kube/config": fmt.Sprintf(`
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: %q}}]
users: [{name: admin, user: {token: %q}}]
`, apiServer, certFile(), adminToken),
	}
	for name, content := range files {
		if err := writeFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	_, err := run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90",
		"-keyout", keyFile(), "-out", certFile(), "-subj", "/CN=kubernetes", "-addext", "subjectAltName=IP:"+nodeIP+",IP:"+apiServiceIP)
	return err
}

func writeFile(path string, content []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, content, mode)
}

const (
	serviceRange = "10.96.0.0/16"
	apiServiceIP = "10.96.0.1"
)

// createNetwork makes the node's bridge, and has the node use the cluster's DNS.
func createNetwork() error {
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
		return err
	}
	return runAll(
		"ip link set lo up",
		"ip link add "+bridge+" address 02:00:00:00:00:01 type bridge", // or its address would change with its pods
		"ip address add "+nodeIP+"/16 dev "+bridge,
		"ip link set "+bridge+" up",
		"ip route add "+serviceRange+" dev "+bridge,
		"ip route add "+loadBalancerRange.String()+" dev "+bridge,
		// A connection that comes before kube-proxy's rule must leave no conntrack entry, or a later one from its port bypasses the rule.
		"nft add table ip unassigned",
		"nft add chain ip unassigned output { type filter hook output priority filter ; }",
		"nft add rule ip unassigned output ip daddr "+loadBalancerRange.String()+" reject",
		"mount -t tmpfs none /run",
		"mount --bind "+filepath.Join(dir, "resolv.conf")+" /etc/resolv.conf",
	)
}

// runAll runs commands whose arguments are separated by blanks.
func runAll(commands ...string) error {
	for _, command := range commands {
		if _, err := run(strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}

// startDaemon starts a program, with its output in a log of that name.
func startDaemon(name string, cmd *exec.Cmd) error {
	file, err := os.OpenFile(filepath.Join(dir, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	cmd.Stdout, cmd.Stderr = file, file
	return cmd.Start()
}

// startPrograms starts parts of the cluster. If one ends, so do the tests.
func startPrograms(commands ...[]string) error {
	for _, argv := range commands {
		cmd := exec.Command(argv[0], argv[1:]...)
		if err := startDaemon(argv[0], cmd); err != nil {
			return err
		}
		go func() { log.Fatal(argv[0], " has ended: ", cmd.Wait()) }()
	}
	return nil
}

func startControlPlane() error {
	const etcd = "http://127.0.0.1:2379"
	err := startPrograms([]string{
		"etcd", "--data-dir=" + filepath.Join(dir, "etcd"), "--listen-client-urls=" + etcd, "--advertise-client-urls=" + etcd, "--unsafe-no-fsync",
	}, []string{
		"kube-apiserver",
		"--etcd-servers=" + etcd,
		"--advertise-address=" + nodeIP,
		"--service-cluster-ip-range=" + serviceRange,
		"--tls-cert-file=" + certFile(),
		"--tls-private-key-file=" + keyFile(),
		"--token-auth-file=" + filepath.Join(dir, "tokens"),
		"--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + keyFile(),
		"--service-account-signing-key-file=" + keyFile(),
		"--feature-gates=TranslateStreamCloseWebsocketRequests=false", // so the kubelet needs no SPDY for kubectl exec
	})
	if err != nil {
		return err
	}
	if err := await("the API server is ready", func() error { return call("GET", "/readyz", nil, nil) }); err != nil {
		return err
	}
	return startPrograms([]string{
		"kube-controller-manager",
		"--kubeconfig=" + kubeconfig(),
		"--leader-elect=false",
		"--secure-port=0",
		"--root-ca-file=" + certFile(),
		"--controllers=resourcequota,deployment,replicaset,statefulset,job,endpointslice,serviceaccount,garbagecollector,disruption,root-ca-cert-publisher,namespace",
	})
}

// startServices starts kube-proxy and CoreDNS, and waits until the API server's own Service works.
func startServices() error {
	err := startPrograms([]string{"coredns", "-conf", filepath.Join(dir, "Corefile")}, []string{
		"kube-proxy",
		"--kubeconfig=" + kubeconfig(),
		"--hostname-override=" + nodeName,
		"--proxy-mode=nftables",
		"--masquerade-all",
		// It must leave the settings that it shares with this machine alone.
		"--oom-score-adj=0",
		"--conntrack-max-per-core=0",
		"--conntrack-tcp-timeout-established=0",
		"--conntrack-tcp-timeout-close-wait=0",
	})
	if err != nil {
		return err
	}
	return await("the controllers, CoreDNS and kube-proxy work", func() error {
		if err := call("GET", "/api/v1/namespaces/default/serviceaccounts/default", nil, nil); err != nil {
			return err
		}
		return dial("kubernetes.default.svc:443")
	})
}

func dial(address string) error {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).Dial("tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// forward passes the connections to address on to target, until cut is called or the test ends.
func forward(t *testing.T, address, target string) (cut func()) {
	listener, err := net.Listen("tcp", address)
	must(t, err)
	isCut := make(chan struct{})
	cut = sync.OnceFunc(func() {
		listener.Close()
		close(isCut)
	})
	t.Cleanup(cut)
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(client, target, isCut)
		}
	}()
	return cut
}

func relay(client net.Conn, target string, isCut <-chan struct{}) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	ended := make(chan struct{}, 2)
	pass := func(to, from net.Conn) {
		io.Copy(to, from)
		ended <- struct{}{}
	}
	go pass(server, client)
	go pass(client, server)
	select {
	case <-ended:
	case <-isCut:
	}
}
