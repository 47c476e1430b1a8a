package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
)

// runCustomers measures gateways with 100,000 API keys, with the promised bounds. It writes the report even if one is missed.
func runCustomers(ctx context.Context, opt *options) error {
	flags := []string{"./tests/billing", "-run=^TestLongCustomers", "-parallel=1"}
	tables, failed := runScenarios(ctx, opt.repo, flags, "WEIR_FLEET_FULL=1")
	verify, err := exec.CommandContext(ctx, "go", "test", "-C", opt.repo, "-run=^$", "-bench=Verify", "./internal/customer").CombinedOutput()
	failed = errors.Join(failed, err)

	var b strings.Builder
	b.WriteString(heading(opt, "Customers and API keys") + customersMethod + "\n")
	if failed != nil {
		b.WriteString("**A test failed in this run.**\n\n")
	}
	for _, t := range tables {
		fmt.Fprintf(&b, "## %s\n\n%s\n", t.name, t.markdown())
	}
	fmt.Fprintf(&b, "## Verifying one key out of 100,000\n\n```console\n$ go test -run '^$' -bench Verify ./internal/customer\n%s```\n", verify)
	return errors.Join(failed, publish(opt, b.String()))
}

const customersMethod = `Three gateways replicate the control store with Raft, and share one machine with their clients. The API keys are imported from CSV.
Startup time and memory are measured once, on one gateway. Memory is the increase over a gateway started before the import.
Resident memory includes pages of control.db and the Raft log, and the garbage collector's headroom.

Each gateway then receives 500 requests per second, cycling through all keys. Each kind of change is measured 60 times, from when it is
sent until a client sees it on all three gateways. Repeat with ` + "`make bench-customers`" + `.
`
