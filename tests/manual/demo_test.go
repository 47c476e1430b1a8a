package manual

import (
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/cli/demo"
	"weir/tests/harness"
)

// demoRun is weir demo, in an environment that would break its gateways if they inherited it.
type demoRun struct {
	*exec.Cmd
	out harness.LockedBuffer
}

func startDemo(t *testing.T, args ...string) *demoRun {
	d := &demoRun{Cmd: exec.CommandContext(t.Context(), harness.Bin, append([]string{"demo"}, args...)...)}
	d.Dir, d.Stdout, d.Stderr = t.TempDir(), &d.out, &d.out
	d.Env = append(os.Environ(), "TMPDIR="+d.Dir, "WEIR_ADMIN_ADDRESS=nonsense")
	if err := d.Start(); err != nil {
		t.Fatal(err)
	}
	return d
}

func (d *demoRun) awaitText(t *testing.T, text string) {
	harness.Eventually(t, time.Minute, text, func() bool { return strings.Contains(d.out.String(), text) })
}

// serving reports whether the first gateway's admin port is open.
func (d *demoRun) serving() bool {
	conn, err := net.Dial("tcp", regexp.MustCompile(`http://(\S+)/console/`).FindStringSubmatch(d.out.String())[1])
	return err == nil && conn.Close() == nil
}

func (d *demoRun) expectEnd(t *testing.T, code int) {
	if err := d.Wait(); d.ProcessState.ExitCode() != code {
		t.Fatalf("want exit code %d, got %v:\n%s", code, err, d.out.String())
	}
	harness.Eventually(t, 10*time.Second, "no files and no gateway left", func() bool {
		left, _ := os.ReadDir(d.Dir)
		return len(left) == 0 && !d.serving()
	})
}

func TestLongDemos(t *testing.T) {
	need.Long(t)
	// It runs alone, because the demonstrations check rates that they miss on a busy machine.
	var all sync.WaitGroup // They mostly wait, so they run at the same time.
	for _, each := range demo.All {
		if each.Name == "performance" {
			continue
		}
		all.Go(func() {
			t.Run(each.Name, func(t *testing.T) {
				keep := each.Name == "shaping"
				d := startDemo(t, each.Name, "--keep="+strconv.FormatBool(keep))
				if keep {
					d.awaitText(t, "Ctrl-C")
					if !d.serving() {
						t.Error("--keep did not keep the gateway")
					}
					d.Process.Signal(os.Interrupt)
				}
				d.expectEnd(t, 0)
				t.Log(d.out.String())
			})
		})
	}
	all.Wait()
}

// It runs alone, because it measures time and takes both cores.
func TestLongPerformanceDemo(t *testing.T) {
	need.Long(t)
	if harness.Raced {
		t.Skip("the race detector multiplies the CPU time")
	}
	d := startDemo(t, "performance")
	d.expectEnd(t, 0)
	t.Log(d.out.String())
}

func TestDemoLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	for signal, code := range map[syscall.Signal]int{syscall.SIGINT: 1, syscall.SIGKILL: -1} {
		d := startDemo(t, "hierarchy")
		d.awaitText(t, "Each bar")
		if files, _ := os.ReadDir(d.Dir); len(files) != 1 || !d.serving() {
			t.Fatalf("want a gateway and one directory, got %v", files)
		}
		d.Process.Signal(signal)
		d.expectEnd(t, code)
	}
}
