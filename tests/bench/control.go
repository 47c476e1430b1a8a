package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// runControl runs the control store's scenarios one at a time, with their promised bounds. It writes the report even if one fails.
func runControl(ctx context.Context, opt *options) error {
	tables, failed := runScenarios(ctx, opt.repo, []string{"./tests/operations", "-run=^TestLongControl", "-parallel=1"}, "WEIR_FLEET_FULL=1")
	change, err := exec.CommandContext(ctx, "go", "test", "-C", opt.repo, "-run=^$", "-bench=Change", "./internal/control").CombinedOutput()
	failed = errors.Join(failed, err)

	var b strings.Builder
	b.WriteString(heading(opt, "The control store") + controlMethod + "\n")
	if failed != nil {
		b.WriteString("**A test failed in this run.**\n\n")
	} else {
		b.WriteString("No request failed, no change was lost, and no refused change was applied.\n\n")
	}
	for _, t := range tables {
		fmt.Fprintf(&b, "## %s\n\n%s\n", t.name, t.markdown())
	}
	fmt.Fprintf(&b, "## Cost of one change\n\n```console\n$ go test -run '^$' -bench Change ./internal/control\n%s```\n", change)
	if info, err := os.Stat(opt.weir); err == nil {
		fmt.Fprintf(&b, "\n## Size\n\nThe binary is %.1f MB.\n", float64(info.Size())/1e6)
	}
	return errors.Join(failed, publish(opt, b.String()))
}

const controlMethod = `Gateways, stores and clients share one machine. Each gateway receives 500 requests per second and responds to them directly.
Each failure is measured once. Propagation time is measured over 100 changes, from when a change is sent until all three gateways
report it as active. The gateways are polled every 10 ms. Repeat with ` + "`make bench-control`" + `. The partition test requires root.
`
