package operations

import (
	"os"
	"strings"
	"testing"

	"weir/tests/harness"
)

// upgradeConfig needs a variable from /etc/default/weir, one that systemd sets, and a file in the service's working directory.
const upgradeConfig = `
node: {data_dir: "${STATE_DIRECTORY}/data"}
listeners: [{name: web, address: "127.0.0.1:8000", allow: ["file:office.txt"]}]
routes: [{name: all, respond: {body: "${GREETING}"}}]
`

// upgradeDropIn gives the service another file, and the flag, the variables and the credential that this file needs.
const upgradeDropIn = `[Service]
ExecStart=
ExecStart=/usr/bin/weir run --config=/etc/weir/other.yaml --local-admin 127.0.0.1:9902 --admin.address 127.0.0.1:9901
Environment="ADDRESS=127.0.0.1:8000" "UNUSED=two words"
EnvironmentFile=/etc/weir/more.env
LoadCredential=office:/root/office.txt
`

const upgradeOtherConfig = `
listeners: [{name: web, address: "${ADDRESS}", allow: ["file:${CREDENTIALS_DIRECTORY}/office"]}]
pools: [{name: app, endpoints: [{address: "127.0.0.1:8080"}]}] # valid only with the flag --admin.address
routes: [{name: all, respond: {body: "${GREETING} ${MORE}"}}]
`

// checkUpgradeValidates installs dir/weir.deb over a running gateway, under a real systemd. A stand-in prints the restart.
func checkUpgradeValidates(t *testing.T, dir string) {
	t.Parallel()
	home := t.TempDir()
	harness.NoError(t, os.Link(dir+"/weir.deb", home+"/weir.deb"))
	for name, text := range map[string]string{
		"config.yaml":        upgradeConfig,
		"other.yaml":         upgradeOtherConfig,
		"drop-in.conf":       upgradeDropIn,
		"office.txt":         "127.0.0.1\n",
		"weir.env":           "GREETING=hello (it's $me); exit 1\n", // systemd reads this, but a shell doesn't
		"deb-systemd-invoke": "#!/bin/sh\necho systemd: \"$@\"\n",
	} {
		harness.NoError(t, os.WriteFile(home+"/"+name, []byte(text), 0o600))
	}
	m := bootMachines(t, 1, home)[0]
	m.run(`install deb-systemd-invoke /usr/sbin
		dpkg -i weir.deb
		install -m 644 config.yaml other.yaml /etc/weir
		install -m 644 office.txt /var/lib/weir
		install -m 600 weir.env /etc/default/weir
		systemctl start weir`, 0)

	expect := func(command string, wantsRestart bool, want ...string) {
		t.Helper()
		out := m.run(command, 0, want...)
		if strings.Contains(out, "systemd: try-restart weir") != wantsRestart || strings.Contains(out, "NOT RESTARTED") == wantsRestart {
			t.Errorf("%s: want a restart: %t, but got\n%s", command, wantsRestart, out)
		}
		m.run("curl -fs 127.0.0.1:8000; test -d /run/weir; test $(stat -c %U%a /var/lib/weir) = weir750", 0, "hello (it's $me)")
	}
	const upgrade, retry = "dpkg -i weir.deb", "dpkg-reconfigure weir"
	expect(upgrade, true, "config.yaml: fine")
	expect("echo 'wrong: 1' >>/etc/weir/config.yaml; "+upgrade, false, "/etc/weir/config.yaml:5:1", "wrong", retry)
	expect("sed -i /wrong/d /etc/weir/config.yaml; "+retry, true)
	expect("chmod 600 /etc/weir/config.yaml; "+upgrade, false, "/etc/weir/config.yaml:1:1") // Only root can read it.

	m.run("install -D -m 644 drop-in.conf /etc/systemd/system/weir.service.d/other.conf", 0)
	expect(upgrade, false, "journalctl") // more.env is missing, so systemd can't start weir.
	expect("touch /etc/weir/more.env; "+upgrade, false, "MORE")
	expect("echo MORE=again >/etc/weir/more.env; "+upgrade, true, "other.yaml: fine")
}
