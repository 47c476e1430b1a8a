//go:build unix

package demo

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// group is a process group that the sweeper leads.
type group struct {
	leader   int
	presence *os.File // every child inherits this pipe, so the sweeper reads EOF once all have exited
}

// newGroup starts the sweeper.
func newGroup(sweeper *exec.Cmd) (*group, error) {
	absence, presence, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer absence.Close()
	sweeper.ExtraFiles = []*os.File{absence}
	sweeper.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := sweeper.Start(); err != nil {
		_ = presence.Close()
		return nil, err
	}
	return &group{leader: sweeper.Process.Pid, presence: presence}, nil
}

func (g *group) start(cmd *exec.Cmd) error {
	cmd.ExtraFiles = []*os.File{g.presence}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: g.leader}
	return cmd.Start()
}

func (g *group) close() { _ = g.presence.Close() }

// sweep stops the group that this process leads, and removes dir.
func sweep(dir string) error {
	all := -os.Getpid()
	_ = syscall.Kill(all, syscall.SIGTERM)
	time.AfterFunc(sweepTimeout, func() { // a child hangs, and SIGKILL ends this process too
		_ = os.RemoveAll(dir)
		_ = syscall.Kill(all, syscall.SIGKILL)
	})
	_, _ = io.Copy(io.Discard, os.NewFile(3, "presence"))
	return os.RemoveAll(dir)
}
