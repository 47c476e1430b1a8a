package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"weir/internal/base/need"
)

// Disk is a file system in a file.
type Disk struct {
	T   *testing.T
	Dir string
}

// NewDisk mounts one, or skips the test where that is not possible.
func NewDisk(t *testing.T) *Disk {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("disk images need root")
	}
	need.Program(t, "mkfs.ext4")
	image, d := filepath.Join(t.TempDir(), "image"), &Disk{t, t.TempDir()}
	for _, argv := range [][]string{{"truncate", "-s", "32M", image}, {"mkfs.ext4", "-q", image}, {"mount", "-o", "loop", image, d.Dir}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Skipf("no disk to freeze: %v: %v: %s", argv, err, out)
		}
	}
	// Another process ends it all after two minutes, whatever becomes of this one.
	guard := exec.Command("sh", "-c", `sleep 120; fsfreeze -u "$1"; umount -l "$1"`, "sh", d.Dir)
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err := guard.Start()
	t.Cleanup(func() {
		d.Thaw()
		if out, err := exec.Command("umount", d.Dir).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
			syscall.Unmount(d.Dir, syscall.MNT_DETACH)
		}
		if err == nil {
			syscall.Kill(-guard.Process.Pid, syscall.SIGKILL)
			guard.Wait()
		}
	})
	NoError(t, err)
	return d
}

// Freeze has every write wait until thaw.
func (d *Disk) Freeze() {
	d.T.Helper()
	if out, err := exec.Command("fsfreeze", "-f", d.Dir).CombinedOutput(); err != nil {
		d.T.Skipf("the disk cannot be frozen: %v: %s", err, out)
	}
}

func (d *Disk) Thaw() { exec.Command("fsfreeze", "-u", d.Dir).Run() }
