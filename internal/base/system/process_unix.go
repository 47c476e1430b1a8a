//go:build unix

package system

import (
	"os"
	"os/exec"
	"syscall"
)

// ReopenSignals are the signals that ask a server to reopen its log files, as nginx has it.
var ReopenSignals = []os.Signal{syscall.SIGUSR1}

// BasicEnv names the environment variables that any program may expect. They hold no secrets.
var BasicEnv = []string{"PATH", "HOME", "LANG", "TZ", "TMPDIR"}

// RunInGroup is cmd.Run, but the end of cmd's context kills the program's children too.
func RunInGroup(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd.Run()
}
