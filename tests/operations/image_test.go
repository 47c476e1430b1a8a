package operations

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
)

// buildImage builds the Dockerfile in $PWD. Its base has this machine's Go, shell and certificates, so nothing is pulled.
// It shares Go's caches with the machine, and may not download.
const buildImage = `
go -C controller mod download
base=$(buildah from scratch)
root=$(buildah mount "$base")
mkdir -p "$root"/{bin,tmp,etc/ssl/certs}
cp /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs"
for program in $(type -P sh ln mkdir cp); do
	cp -L "$program" "$root/bin"
	cp -L --parents $(ldd "$program" | grep -o '/[^ ]*') "$root"
done
buildah config --env PATH=/bin:/host/go/bin --env GOCACHE=/host/cache --env GOMODCACHE=/host/modules \
	--env GOPROXY=off --env GOTOOLCHAIN=local --env GOFLAGS="$(go env GOFLAGS)" "$base"
buildah commit --quiet "$base" localhost/go
buildah build --quiet --pull-never --format docker --tag localhost/weir --build-arg BASE_IMAGE=localhost/go --build-arg VERSION=v1.2.0-rc1 \
	--volume "$(go env GOROOT):/host/go:ro" --volume "$(go env GOCACHE):/host/cache" --volume "$(go env GOMODCACHE):/host/modules:ro" .
buildah from --name weir localhost/weir`

// checkImage builds the image from a source tree, and runs it as a container runtime would: its own command, user and health check.
func checkImage(t *testing.T, source string) {
	t.Parallel()
	need.Program(t, "buildah")
	term := harness.IsolatedTerminal(t)
	storage := term.Dir + "/storage.conf"
	settings := fmt.Sprintf("[storage]\ndriver = \"vfs\"\ngraphroot = \"%s/graph\"\nrunroot = \"%[1]s/run\"\n", term.Dir)
	harness.NoError(t, os.WriteFile(storage, []byte(settings), 0o600))
	buildah := "env BUILDAH_ISOLATION=chroot CONTAINERS_STORAGE_CONF=" + storage + " TMPDIR=" + term.Dir + " "

	build := exec.CommandContext(t.Context(), "bash", "-c", buildah+`bash -exc "$0"`, buildImage)
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	buildah += "buildah "
	term.Run(buildah+"inspect --type image localhost/weir >image.json", 0)
	var image struct {
		Docker struct {
			Config struct {
				Entrypoint, Cmd []string
				Healthcheck     struct{ Test []string }
			}
		}
	}
	harness.NoError(t, json.Unmarshal([]byte(harness.ReadPage(t, term.Dir+"/image.json")), &image))
	config := image.Docker.Config

	term.Run("mkdir volume && cp -a $("+buildah+"mount weir)/var/lib/weir/. volume", 0) // as Docker fills a new volume
	inside := buildah + "run --volume " + term.Dir + "/volume:/var/lib/weir weir -- "
	term.Run(inside+"weir version", 0, "v1.2.0-rc1")
	term.Run(inside+"/weir version", 0, "v1.2.0-rc1")
	term.Run(inside+"weir-controller --version", 0, "v1.2.0-rc1")
	term.Run("cp $("+buildah+"mount weir)/usr/local/bin/weir shipped", 0)
	requireProfileGuided(t, term.Dir+"/shipped")
	checkStripped(t, term.Dir+"/shipped")
	command := inside + strings.Join(append(config.Entrypoint, config.Cmd...), " ")
	stop := startContainer(term, command)
	term.Run("curl -si localhost:8000/", 0, "200 OK")
	term.Run(inside+strings.Join(config.Healthcheck.Test[1:], " "), 0, "ready")
	stop()
	term.Run("test -s volume/data/usage.db", 0)

	// The count of usage outlasts a restart in /tmp, if the volume can't take it.
	harness.NoError(t, os.WriteFile(term.Dir+"/billed.yaml", []byte(billedConfig), 0o644))
	term.Run("cp billed.yaml $("+buildah+"mount weir)/etc/weir/config.yaml && rm -r volume/data/* && touch volume/data/usage-runs", 0)
	stop = startContainer(term, command)
	term.Run("curl -fs 'localhost:8000/[1-7]'", 0)
	stop()
	term.Run("rm -r volume/data/*", 0)
	stop = startContainer(term, command)
	term.Run(inside+"weir usage gaps || true", 0, "(lost)", "7 requests")
	stop()
}

// startContainer runs the image's gateway until stop is called.
func startContainer(term harness.Terminal, command string) (stop func()) {
	t := term.T
	term.Start(command, "msg=ready")
	term.Run(`ss -Hltnp 'sport = :8000' | grep -oP 'pid=\K\d+' >pid && grep Uid /proc/$(cat pid)/status`, 0, "65532")
	var pid int
	_, err := fmt.Sscan(harness.ReadPage(t, term.Dir+"/pid"), &pid)
	harness.NoError(t, err)
	gateway, err := os.FindProcess(pid)
	harness.NoError(t, err)
	t.Cleanup(func() { _ = gateway.Kill() })
	return func() {
		harness.NoError(t, gateway.Signal(syscall.SIGTERM))
		harness.Eventually(t, 10*time.Second, "the gateway has stopped", func() bool { return gateway.Signal(syscall.Signal(0)) != nil })
	}
}
