package operations

import (
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/tutorial"
)

// boot runs systemd in a container named $0. Its root is this machine's, under an overlay in memory, and its home is $PWD.
// Only basic.target starts, so none of this machine's services does. It gets cgroups of its own below $CGROUP.
const boot = `
mount -t tmpfs none /run
mkdir /run/root
mount --bind -o ro / /run/root
for hierarchy in /sys/fs/cgroup{,/systemd,/unified}; do
	if [ -e $hierarchy/cgroup.procs ]; then
		mkdir $hierarchy/$CGROUP
		echo $$ >$hierarchy/$CGROUP/cgroup.procs
	fi
done
exec systemd-nspawn --quiet --directory /run/root --volatile=overlay --machine "$0" --register=no --keep-unit --console=pipe \
	--link-journal=no --resolv-conf=off --bind "$PWD:/root" --bind-ro "$PWD/hosts:/etc/hosts" --tmpfs /var/log \
	--boot -- --unit=basic.target systemd.hostname="$0"`

// machine is a container with a real systemd, in a network namespace of the test.
type machine struct {
	harness.Terminal
	name  string
	enter string // runs a command inside
}

// bootMachines starts gw-1, gw-2 and so on. They find each other by name, and share home as /root.
func bootMachines(t *testing.T, n int, home string) (all []machine) {
	need.Program(t, "systemd-nspawn")
	need.Program(t, "logrotate")
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("dpkg is not installed")
	}
	spaces := harness.NewNetwork(t, n).Spaces
	hosts := "127.0.0.1 localhost\n"
	for i, s := range spaces {
		hosts += fmt.Sprintf("%s gw-%d\n", s.Addr(), i+1)
	}
	harness.NoError(t, os.WriteFile(filepath.Join(home, "hosts"), []byte(hosts), 0o644))
	for i, s := range spaces {
		all = append(all, bootMachine(harness.Terminal{T: t, Dir: home, In: s}, fmt.Sprint("gw-", i+1)))
	}
	return all
}

func bootMachine(term harness.Terminal, name string) machine {
	t := term.T
	cgroup := fmt.Sprintf("weir-test-%d-%s-%s", os.Getpid(), filepath.Base(t.Name()), name)
	var log harness.LockedBuffer
	cmd := exec.Command("unshare", "--mount", "bash", "-ec", boot, name)
	cmd.Dir = term.Dir
	cmd.Env = append(os.Environ(), "CGROUP="+cgroup)
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	harness.NoError(t, term.In.Do(cmd.Start))
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it ends by a signal
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
		term.Run("find /sys/fs/cgroup{,/systemd,/unified}/"+cgroup+" -depth -type d -delete 2>/dev/null; true", 0)
	})

	m := machine{Terminal: term, name: name}
	harness.Eventually(t, time.Minute, name+" has booted", func() bool {
		select {
		case <-ended:
			t.Skipf("no container with systemd runs here: %s", log.String())
		default:
		}
		init, _ := exec.Command("pgrep", "--parent", fmt.Sprint(cmd.Process.Pid), "--exact", "systemd").Output()
		m.enter = "nsenter --all --target " + strings.TrimSpace(string(init)) + " env --chdir=/root PATH=/usr/sbin:/usr/bin "
		return len(init) > 0 && term.Command(t.Context(), m.enter+"systemctl is-active basic.target").Run() == nil
	})
	return m
}

// run is terminal.run inside the machine, as root. It returns the output.
func (m machine) run(line string, code int, want ...string) string {
	m.T.Helper()
	script := filepath.Join(m.Dir, "command")
	harness.NoError(m.T, os.WriteFile(script, []byte(line), 0o600))
	m.Terminal.Run("set -o pipefail; "+m.enter+"bash -eo pipefail command 2>&1 | tee output", code, want...)
	return harness.ReadPage(m.T, filepath.Join(m.Dir, "output"))
}

// checkSystemd follows the tutorial with dir/weir.deb on three machines, and then tries the unit's promises.
func checkSystemd(t *testing.T, dir string) {
	t.Parallel()
	page := harness.ReadPage(t, "../docs/tutorials/fleet-with-systemd.md")
	home := t.TempDir()
	harness.NoError(t, os.Link(dir+"/weir.deb", home+"/weir.deb"))
	harness.NoError(t, os.WriteFile(home+"/config.yaml", []byte(harness.CodeBlocks(page, "yaml")), 0o644))
	machines := bootMachines(t, 3, home)
	machines[0].run("touch variables-gw-{1,2,3}", 0)
	for _, m := range machines {
		m.run("rm -f /usr/sbin/policy-rc.d", 0) // of a build machine; it forbids packages to restart services
	}
	for _, step := range tutorial.Steps(t, page) {
		ran := false
		for _, m := range machines {
			if step.Prompt == m.name || step.Prompt == "each" {
				step.Check(t, m.run(fmt.Sprintf(". ./variables-%s\n%s\nexport -p >variables-%[1]s", m.name, step.Command), 0))
				ran = true
			}
		}
		if !ran {
			t.Fatalf("no machine is called %q", step.Prompt)
		}
	}

	checkRestart(machines[0], machines[1])
	checkLogs(machines[0])
	checkLoneUpgrade(machines[2])
	checkSpareCount(machines[1])
}

// checkSpareCount runs a lone gateway that can't write its count of usage to the data directory, and then loses its usage store.
func checkSpareCount(m machine) {
	harness.NoError(m.T, os.WriteFile(m.Dir+"/billed.yaml", []byte(billedConfig), 0o644))
	m.run(`systemctl stop weir.socket weir
		cp billed.yaml /etc/weir/config.yaml
		rm -r /etc/default/weir /var/lib/weir/data
		install -d -o weir /var/lib/weir/data
		touch /var/lib/weir/data/usage-runs
		systemctl start weir
		curl -fs 'localhost:8000/[1-7]'
		systemctl stop weir
		rm -r /var/lib/weir/data/*
		systemctl start weir`, 0)
	m.run("weir usage gaps || true", 0, "(lost)", "7 requests")
}

// billedConfig has a gateway report gaps in its usage.
const billedConfig = `
listeners: [{name: web, address: ":8000"}]
pools: [{name: api, demo: {}}]
routes: [{name: api, pool: api}]
usage: {by: [ip]}
`

// checkRestart restarts and upgrades a gateway while another machine sends it requests without an API key.
func checkRestart(m, client machine) {
	traffic := harness.StartLoadIn(client.In, "http://"+m.In.Addr()+":8000/", 4, 100)
	m.run("sleep 0.5; systemctl restart weir; dpkg -i weir.deb; sleep 0.5", 0)
	if total, _, seen := traffic.Stop(); total == 0 || !strings.HasPrefix(seen, fmt.Sprintf("%d × 401 ", total)) {
		m.T.Errorf("of %d requests, not all got 401: %s", total, seen)
	}
	checkRestartDelay(m.T, traffic)
}

// checkLoneUpgrade runs the packaged configuration with a TLS listener, and only weir.service. It restarts the gateway and upgrades
// the package under load, while an event stream and a model's answer are open.
func checkLoneUpgrade(m machine) {
	t := m.T
	app := newStreamingApp()
	server := &http.Server{Handler: app, ErrorLog: harness.Quiet}
	go server.Serve(m.Occupy("127.0.0.1:3000"))
	t.Cleanup(func() { server.Close() })
	m.run(`systemctl disable --now weir.socket
		systemctl stop weir
		rm -r /etc/default/weir /var/lib/weir/data /etc/weir/config.yaml
		cd /etc/weir
		weir init
		openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.pem -subj /CN=localhost -addext subjectAltName=DNS:localhost
		chown weir api.key
		sed -i -e 's/^    demo: .*/    endpoints: [{address: "127.0.0.1:3000"}]/' \
			-e 's/^listeners:/&\n  - {name: secure, address: ":443", tls: true}/' config.yaml
		echo 'tls: {certificates: [{cert: /etc/weir/api.pem, key: /etc/weir/api.key}]}' >>config.yaml
		systemctl start weir`, 0)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(m.run("cat /etc/weir/api.pem", 0)))

	const plain = "http://127.0.0.1:8000"
	for _, command := range []string{"systemctl restart weir", "dpkg -i weir.deb"} {
		before := m.run("systemctl show -P MainPID weir", 0)
		subscription := startResponse(t, m.In, "GET", plain+"/events")
		answer := startResponse(t, m.In, "POST", plain+"/answer")
		traffic := startMixedLoad(m.In, plain, "https://localhost", roots)
		m.run("(until ! curl -fs 127.0.0.1:8080/readyz; do sleep 0.1; done; sleep 4; curl -fs 127.0.0.1:8000/finish) &\n"+
			command+"; wait $!; sleep 0.5", 0)
		checkMixedLoad(t, traffic)
		subscription.expect("data: first\n\n")
		answer.expect("data: first\n\ndata: last\n\n")
		if after := m.run("systemctl show -P MainPID weir", 0); after == before {
			t.Errorf("%s has left process %s running", command, before)
		}
	}

	// A request that outlasts shutdown_timeout makes the old process fail, which must not cost the sockets.
	m.run("echo 'shutdown_timeout: 4s' >>/etc/weir/config.yaml; systemctl restart weir", 0)
	endless := startResponse(t, m.In, "POST", plain+"/answer")
	traffic := startMixedLoad(m.In, plain, "https://localhost", roots)
	m.run("systemctl restart weir; sleep 0.5", 0)
	checkMixedLoad(t, traffic)
	endless.expectCut()

	// The stored socket of an old address doesn't block the new one, and a stop closes the ports.
	m.run(`systemctl stop weir
		systemctl start weir
		sed -i 's/address: 127.0.0.1:8000/address: ":8000"/' /etc/weir/config.yaml
		systemctl restart weir
		curl -fs gw-3:8000
		test $(systemctl show -P NFileDescriptorStore weir) = 3
		systemctl stop weir`, 0)
	const refused = 7 // curl's exit code
	m.run("curl -s -m 5 localhost:8000", refused)
}

// checkLogs wants requests in a rotated file, and a failed reload in the journal and the status.
func checkLogs(m machine) {
	m.run("journalctl -u weir >journal; grep msg=ready journal; test $(grep -c request_id journal) = 0", 0)
	m.run(`grep -q request_id /var/log/weir/access.log
		logrotate --force /etc/logrotate.d/weir
		until [ -s /var/log/weir/access.log ]; do curl -s localhost:8000; sleep 0.2; done
		test -s /var/log/weir/access.log.1`, 0)
	m.run("echo 'wrong: 1' >>/etc/weir/config.yaml; systemctl reload weir", 1)
	m.run("until systemctl show weir | grep 'StatusText=.*the last reload failed'; do sleep 0.2; done", 0)
	m.run("journalctl -u weir -p err", 0, "reload failed")
}
