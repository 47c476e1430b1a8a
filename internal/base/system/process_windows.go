package system

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// ReopenSignals is empty, because Windows has no signal that asks a server to reopen its log files.
var ReopenSignals []os.Signal

// BasicEnv names the environment variables that any program may expect. They hold no secrets.
var BasicEnv = []string{"PATH", "PATHEXT", "SystemRoot", "ComSpec", "USERPROFILE", "TEMP", "TMP", "TZ"}

// RunInGroup is cmd.Run, but the end of cmd's context kills the program's children too.
func RunInGroup(cmd *exec.Cmd) error {
	job, err := NewJob()
	if err != nil {
		return err
	}
	defer job.Close()
	cmd.Cancel = func() error {
		_ = cmd.Process.Kill() // it may not be in the job yet, or have ended
		return windows.TerminateJobObject(job.handle, 1)
	}
	if err := job.Start(cmd); err != nil {
		return err
	}
	return cmd.Wait()
}

// Job is Windows' counterpart of a process group.
type Job struct{ handle windows.Handle }

// NewJob returns an empty job.
func NewJob() (*Job, error) {
	handle, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return nil, fmt.Errorf("creating a job object: %w", err)
	}
	return &Job{handle: handle}, nil
}

// KillOnClose makes the job's processes end with Close, or with this process.
func (j *Job) KillOnClose() error {
	limits := new(windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION)
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err := windows.SetInformationJobObject(j.handle, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(limits)), uint32(unsafe.Sizeof(*limits)))
	return err
}

// Start starts cmd, out of the reach of Ctrl-C, and adds it to the job. The children that it starts from then on belong to the job too.
func (j *Job) Start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
	if err := cmd.Start(); err != nil {
		return err
	}
	var refusal error
	err := cmd.Process.WithHandle(func(process uintptr) {
		refusal = windows.AssignProcessToJobObject(j.handle, windows.Handle(process))
		if ended, _ := windows.WaitForSingleObject(windows.Handle(process), 0); ended == windows.WAIT_OBJECT_0 {
			refusal = nil // Wait has its result
		}
	})
	if err = errors.Join(err, refusal); err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return fmt.Errorf("adding %s to a job object: %w", cmd.Path, err)
	}
	return nil
}

// Close releases the job.
func (j *Job) Close() { _ = windows.CloseHandle(j.handle) }
