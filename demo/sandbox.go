package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// sandbox is a temporary directory and a process group. A separate process, the sweeper, owns both. It removes them when its
// standard input closes, which also happens when this process is killed.
type sandbox struct {
	dir      string
	sweeper  *exec.Cmd
	lifeline io.Closer // the sweeper's standard input
	presence *os.File  // every child inherits this pipe, so the sweeper reads EOF once all have exited
}

func newSandbox(sweeper []string) (*sandbox, error) {
	absence, presence, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer absence.Close()
	cmd := exec.Command(sweeper[0], sweeper[1:]...)
	var complaint strings.Builder
	cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = &complaint, []*os.File{absence}, &syscall.SysProcAttr{Setpgid: true}
	lifeline, errIn := cmd.StdinPipe()
	answer, errOut := cmd.StdoutPipe()
	if err = errors.Join(errIn, errOut); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(err, presence.Close())
	}
	b := &sandbox{sweeper: cmd, lifeline: lifeline, presence: presence}
	if json.NewDecoder(answer).Decode(&b.dir) != nil {
		b.close()
		return nil, fmt.Errorf("create a temporary directory: %s; set TMPDIR to a writable directory", strings.TrimSpace(complaint.String()))
	}
	return b, nil
}

// command prepares a child that runs in the sandbox. WEIR_* variables are left out, because they would override its configuration.
func (b *sandbox) command(ctx context.Context, argv []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir, cmd.ExtraFiles = b.dir, []*os.File{b.presence}
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool { return strings.HasPrefix(strings.ToUpper(v), "WEIR_") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: b.sweeper.Process.Pid}
	return cmd
}

func (b *sandbox) close() {
	_ = b.presence.Close()
	_ = b.lifeline.Close()
	_ = b.sweeper.Wait()
}

// Sweep is the sweeper's main function. It creates a directory and prints its name. When standard input closes, it stops the
// process group that it leads and removes the directory.
func Sweep() error {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	dir, err := os.MkdirTemp("", "weir-demo-")
	if err != nil {
		return err
	}
	_ = json.NewEncoder(os.Stdout).Encode(dir) // if the parent is gone, standard input is closed too
	_, _ = io.Copy(io.Discard, os.Stdin)

	group := -os.Getpid()
	_ = syscall.Kill(group, syscall.SIGTERM)
	time.AfterFunc(5*time.Second, func() { // a child hangs, and SIGKILL ends this process too
		_ = os.RemoveAll(dir)
		_ = syscall.Kill(group, syscall.SIGKILL)
	})
	_, _ = io.Copy(io.Discard, os.NewFile(3, "presence"))
	return os.RemoveAll(dir)
}
