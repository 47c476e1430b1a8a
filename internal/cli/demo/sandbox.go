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

// sweepTimeout is how long the sweeper waits for the sandbox's processes to end.
const sweepTimeout = 5 * time.Second

// sandbox is a temporary directory and a group of processes. A separate process, the sweeper, removes the directory once its
// standard input closes and the group has ended. That also happens when this process is killed.
type sandbox struct {
	dir      string
	group    *group
	sweeper  *exec.Cmd
	lifeline io.Closer // the sweeper's standard input
}

func newSandbox(sweeper []string) (*sandbox, error) {
	cmd := exec.Command(sweeper[0], sweeper[1:]...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	lifeline, errIn := cmd.StdinPipe()
	answer, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, err
	}
	group, err := newGroup(cmd)
	if err != nil {
		return nil, err
	}
	b := &sandbox{group: group, sweeper: cmd, lifeline: lifeline}
	if json.NewDecoder(answer).Decode(&b.dir) != nil {
		b.close()
		return nil, fmt.Errorf("creating a temporary directory: %s; set TMPDIR to a writable directory", strings.TrimSpace(complaint.String()))
	}
	return b, nil
}

// command prepares a child for group.start. WEIR_* variables are left out, because they would override its configuration.
// So is STATE_DIRECTORY, which would move its data out of the sandbox.
func (b *sandbox) command(ctx context.Context, argv []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = b.dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(v string) bool {
		return strings.HasPrefix(strings.ToUpper(v), "WEIR_") || strings.HasPrefix(v, "STATE_DIRECTORY=")
	})
	return cmd
}

func (b *sandbox) close() {
	b.group.close()
	_ = b.lifeline.Close()
	_ = b.sweeper.Wait()
}

// Sweep is the sweeper's main function. It creates a directory and prints its name. When standard input closes, it sees the
// group's processes end and removes the directory.
func Sweep() error {
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGPIPE)
	dir, err := os.MkdirTemp("", "weir-demo-")
	if err != nil {
		return err
	}
	_ = json.NewEncoder(os.Stdout).Encode(dir) // if the parent is gone, standard input is closed too
	_, _ = io.Copy(io.Discard, os.Stdin)
	return sweep(dir)
}
