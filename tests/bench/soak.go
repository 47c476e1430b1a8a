package main

import (
	"context"
	"errors"
	"fmt"
)

// runSoak runs the usage soak test at full size. It writes the report even if the test fails.
func runSoak(ctx context.Context, opt *options) error {
	tables, failed := runScenarios(ctx, opt.repo, []string{"./tests/billing", "-run=^TestLongUsageSoak$"}, "WEIR_FLEET_FULL=1")
	verdict := "The API, the database and the Kafka topic agree for every tenant. " +
		"No usage is missing, except from the last second before the gateway was killed."
	if failed != nil {
		verdict = "**The test failed in this run.**"
	}
	report := heading(opt, "Usage during outages") + verdict + "\n\n"
	for _, t := range tables {
		report += fmt.Sprintf("## %s\n\n%s\n", t.name, t.markdown())
	}
	return errors.Join(failed, publish(opt, report+soakMethod))
}

const soakMethod = `## Method

Three gateways proxy the requests of 1,000 tenants. The response sets each request's cost, from 1 to 9 units. One route refuses most requests.

| Time | What happens |
|---|---|
| 0:30 to 1:15, and 2:00 to 4:15 | PostgreSQL and the broker are down |
| 3:45 | one gateway is killed with SIGKILL while 105 seconds of usage exist only in its journal |
| 3:54 | the gateway restarts |

PostgreSQL is killed with SIGKILL. The broker is franz-go's kfake, which is shut down and restarted with the same files.
kcat reads the topic without removing duplicates. A tenant is out of bounds if a count is higher than what its clients sent,
or is missing more than the killed gateway's last second.
Half of the tenants never use that gateway. Repeat with ` + "`make soak-usage`.\n"
