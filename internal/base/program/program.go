// Package program runs the commands that a configuration names.
package program

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"weir/internal/base/system"
)

// proxyEnv names the variables that a program needs to reach the network through a proxy. Programs differ in the case they read.
var proxyEnv = []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "all_proxy", "no_proxy"}

// Call is one run of a program, without a shell.
type Call struct {
	Argv    []string
	Env     []string // is added to system.BasicEnv and proxyEnv; the rest of the gateway's environment may hold secrets
	Stdin   []byte
	Timeout time.Duration // after which the program and its children are killed
}

// Run waits for the program. After a failure, the caller must log stderr. It is not in the error, which every viewer can read.
func (c Call) Run(ctx context.Context) (stderr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.Argv[0], c.Argv[1:]...)
	cmd.Env = append([]string{}, c.Env...) // nil would inherit everything
	for _, name := range slices.Concat(system.BasicEnv, proxyEnv) {
		if value, ok := os.LookupEnv(name); ok {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	var output tail
	cmd.Stdin = bytes.NewReader(c.Stdin)
	cmd.Stderr = &output
	cmd.WaitDelay = 200 * time.Millisecond
	switch err = system.RunInGroup(cmd); {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return "", nil
	case ctx.Err() != nil:
		err = fmt.Errorf("the command did not finish within %v", c.Timeout)
	default:
		err = fmt.Errorf("the command failed: %w; see the gateway's log for its output", err)
	}
	return withoutArguments(string(output), c.Argv[1:]), err
}

// withoutArguments hides a command's longer arguments in its output, since they may be secrets.
func withoutArguments(output string, arguments []string) string {
	for _, argument := range arguments {
		if len(argument) >= 8 {
			output = strings.ReplaceAll(output, argument, "[redacted]")
		}
	}
	return output
}

// tail keeps the end of what is written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	all := append(*t, p...)
	*t = all[max(0, len(all)-1024):]
	return len(p), nil
}
