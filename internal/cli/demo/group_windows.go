package demo

import (
	"os"
	"os/exec"
	"time"

	"weir/internal/base/system"
)

// group is a job whose processes Windows kills when this process closes it or ends. The sweeper is no part of it.
type group struct{ job *system.Job }

// newGroup starts the sweeper.
func newGroup(sweeper *exec.Cmd) (*group, error) {
	job, err := system.NewJob()
	if err != nil {
		return nil, err
	}
	if err = job.KillOnClose(); err == nil {
		err = sweeper.Start()
	}
	if err != nil {
		job.Close()
		return nil, err
	}
	return &group{job: job}, nil
}

func (g *group) start(cmd *exec.Cmd) error { return g.job.Start(cmd) }

func (g *group) close() { g.job.Close() }

// sweep removes dir. That fails until the last process that works there has ended.
func sweep(dir string) error {
	deadline := time.Now().Add(sweepTimeout)
	for retry := time.Tick(50 * time.Millisecond); ; <-retry {
		if err := os.RemoveAll(dir); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}
