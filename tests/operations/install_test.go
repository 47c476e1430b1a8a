package operations

import (
	"debug/buildinfo"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

// TestInstall installs weir in each documented way from a clone of the last commit, deletes the clone, and puts every installed
// binary to work.
func TestInstall(t *testing.T) {
	if err := exec.Command("git", "rev-parse", "HEAD").Run(); err != nil {
		t.Skip("not a git checkout")
	}
	checkout, err := filepath.Abs("..")
	harness.NoError(t, err)
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "bash", "-exc", `
		git clone -q --depth 1 "file://$0" clone
		make -C clone install package SYSTEMS=linux PREFIX="$PWD/my prefix" DESTDIR= VERSION=v1.2.0-rc1
		cp -r "my prefix" removed
		make -C clone uninstall DESTDIR="$PWD" PREFIX=/removed
		test -z "$(find removed -type f)"
		mkdir tarball
		tar -xzf clone/dist/*.tar.gz -C tarball --strip-components=1
		mv clone/dist/weir_1.2.0~rc1_*.deb weir.deb
		git -C clone archive --prefix=source/ HEAD | tar -x
		rm -rf clone`, checkout)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("clone", func(t *testing.T) { checkInstalled(t, dir+"/my prefix") })
	t.Run("tarball", func(t *testing.T) { checkInstalled(t, dir+"/tarball") })
	t.Run("stripped", func(t *testing.T) { checkStripped(t, dir+"/tarball/bin/weir") })
	t.Run("deb", func(t *testing.T) { checkPackage(t, dir) })
	t.Run("systemd", func(t *testing.T) { checkSystemd(t, dir) })
	t.Run("upgrade", func(t *testing.T) { checkUpgradeValidates(t, dir) })
	t.Run("image", func(t *testing.T) { checkImage(t, dir+"/source") })
}

// checkInstalled checks the files under a prefix, and that the binary there proxies to nginx and enforces a limit.
func checkInstalled(t *testing.T, prefix string) {
	term := harness.Terminal{T: t, Dir: prefix}
	term.Run("bin/weir version", 0, "v1.2.0-rc1")
	requireProfileGuided(t, prefix+"/bin/weir")
	term.Run("bin/weir validate share/doc/weir/config.example.yaml", 0)
	term.Run("cd share/doc/weir && ls docs/README.md docs/tutorials/*.md docs/images/*.png deploy/compose.yaml", 0)
	term.Run("zcat share/man/man1/weir.1.gz", 0, ".TH", "validate")
	term.Run("source share/bash-completion/completions/weir && complete -p weir && ls share/zsh/*/_weir share/fish/*/weir.fish", 0)
	checkProxiesAndLimits(t, prefix+"/bin/weir")
}

// checkProxiesAndLimits checks that the weir that argv starts proxies to nginx and enforces a limit.
func checkProxiesAndLimits(t *testing.T, argv ...string) {
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	up := harness.FreeAddr(t)
	harness.StartNginx(t, up, `server { listen `+up+`; return 200 "from nginx"; }`)
	w := harness.StartAs(t, harness.Base+`
listeners: [{name: web, address: "@web"}]
pools: [{name: up, endpoints: [{address: "@up"}]}]
routes: [{name: all, pool: up}]
policies: [{name: once, limit: 1, window: 1h}]
`, map[string]string{"up": up}, argv...)
	term.Run("curl -si "+w.URL("/"), 0, "200 OK", "from nginx")
	term.Run("curl -si "+w.URL("/"), 0, "429 Too")
}

func requireProfileGuided(t *testing.T, binary string) {
	t.Helper()
	info, err := buildinfo.ReadFile(binary)
	harness.NoError(t, err)
	if !strings.Contains(info.String(), "cpu.pgo") {
		t.Errorf("%s was built with %v, want the CPU profile", binary, info.Settings)
	}
}

// checkStripped checks that a binary has no debug data, and that its CPU profiles and stack traces still have names.
func checkStripped(t *testing.T, binary string) {
	file, err := elf.Open(binary)
	harness.NoError(t, err)
	defer file.Close()
	if _, err := file.DWARF(); err == nil {
		t.Errorf("%s has debug data, want none", binary)
	}
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	const config = harness.Base + `
listeners: [{name: web, address: "@web"}]
routes: [{name: all, respond: {body: ok}}]
`
	w := harness.StartAs(t, config, nil, "env", "WEIR_CPUPROFILE="+term.Dir+"/cpu.gz", binary)
	term.Run("curl -s '"+w.URL("/[1-10000]")+"' >/dev/null", 0)
	w.Stop()
	term.Run("zgrep -c 'weir/gateway\\.' cpu.gz", 0)

	w = harness.StartAs(t, config, nil, binary)
	w.Signal(syscall.SIGABRT)
	w.Wait(10 * time.Second)
	if trace := w.Log.String(); !strings.Contains(trace, "weir/internal/app/run.go:") {
		t.Errorf("after SIGABRT, weir printed %q, want a stack trace with internal/app/run.go", trace)
	}
}

// checkPackage installs, runs, upgrades and purges dir/weir.deb. dpkg and the package's scripts work in a chroot, which holds
// only the programs they call. Calls to systemd are printed instead.
func checkPackage(t *testing.T, dir string) {
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("dpkg is not installed")
	}
	term := harness.IsolatedTerminal(t)
	term.Dir = dir
	term.Run(`set -e; umask 022
		mkdir -p root/{bin,dev,etc,tmp,run/systemd/system,var/log,var/lib/dpkg/{info,updates}}
		touch root/var/lib/dpkg/status root/etc/login.defs
		echo root:x:0:0::/:/bin/sh >root/etc/passwd
		echo root:x:0: >root/etc/group
		for program in $(type -P sh env getent groupadd useradd install rm cat sed mktemp); do
			cp -L $program root/bin
			cp -L --parents $(ldd $program | grep -o '/[^ ]*') root
		done
		printf '#!/bin/sh\necho systemd: "$@"\n' | tee root/bin/{systemctl,systemd-run,deb-systemd-invoke}
		chmod +x root/bin/*`, 0)
	const dpkg = `PATH=/bin:/sbin:/usr/bin:/usr/sbin dpkg --root="$PWD/root" --log=dpkg.log --force-depends `
	term.Run(dpkg+"--install weir.deb", 0, "systemctl enable --now weir")
	checkInstalled(t, dir+"/root/usr")

	// Run the unit's command as the unit's user, with the variable that systemd sets and the packaged configuration.
	unit, err := os.ReadFile(dir + "/root/usr/lib/systemd/system/weir.service")
	harness.NoError(t, err)
	setting := func(key string) string {
		return string(regexp.MustCompile(`(?m)^` + key + `=(.*)`).FindSubmatch(unit)[1])
	}
	asService := "chroot --userspec=" + setting("User") + " root /bin/env -C " + setting("WorkingDirectory") +
		" STATE_DIRECTORY=/var/lib/" + setting("StateDirectory") + " "
	term.Run(`echo '  - {name: monthly, algorithm: quota, limit: 1000, window: month}' >>root/etc/weir/config.yaml`, 0)
	term.Run(asService+setting("ExecReload"), 0)
	_, stop := term.Start(asService+setting("ExecStart"), "msg=ready")
	term.Run("curl -si 'localhost:8000/limited/[1-20]'", 0, "200 OK", "429 Too")
	stop()

	term.Run(dpkg+"--install weir.deb && grep monthly root/etc/weir/config.yaml", 0, "systemd: try-restart weir")
	term.Run(dpkg+"--purge weir", 0, "systemd: stop weir")
	term.Run("cd root; test ! -e usr/bin/weir && test ! -e etc/weir && test -s var/lib/weir/data/quota.db", 0)
}
