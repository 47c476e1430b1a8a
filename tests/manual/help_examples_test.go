package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/tests/harness"
)

// tutorialTerminal starts the gateway of "Sell an API", with the customer acme and its API key in the file key.
func tutorialTerminal(t *testing.T) (term harness.Terminal, stop func()) {
	t.Helper()
	term = harness.IsolatedTerminal(t)
	conf := harness.CodeBlocksOf(t, "../docs/tutorials/sell-an-api.md", "yaml")[0]
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(conf), 0o600))
	_, stop = term.Start("weir run", "msg=ready")
	term.Run("weir customers create acme --plan free && weir api-keys create --customer acme >key", 0)
	term.Run("weir customers set acme --plan pro", 0)
	return term, stop
}

// examplesNotRun matches the examples that neither gateway is enough for.
var examplesNotRun = regexp.MustCompile(strings.Join([]string{
	`^weir (run|init$|customers create acme|invoice close)`, // the tutorial has done this
	`^weir (demo|load) `, // these take many seconds
	` (ID|NAME)\b`,       // the reader fills in a value
	`\.csv|\.log|leaked\.txt|import ratelimit`, // the reader's own files
	`//10\.|//gw-|psql|jq|--sink|alerts test`,  // other servers and programs
	`^weir diff `,                     // a Git repository; see TestDiffOfCheckouts
	`^weir penalties lift `,           // a key under a penalty; see TestExamplesOfLift
	`control (accept|restore --note)`, // a control store that has lost changes
}, "|"))

// billingExamples matches the examples that need the tutorial's gateway.
var billingExamples = regexp.MustCompile(`^weir (customers|api-keys|invoice|usage|check --customer)\b`)

// TestHelpExamples runs the examples of the commands' help, which docs/cli.md is generated from. They use config.example.yaml,
// unless they are about billing.
func TestHelpExamples(t *testing.T) {
	t.Parallel()
	shop, _ := tutorialTerminal(t)
	term := harness.OwnHost(t, harness.ReadPage(t, "../config.example.yaml"))
	term.Start("weir run", "msg=ready")
	term.Run(`mkdir policies && echo '{name: per-ip, dimensions: [ip], limit: 100, window: 1s}' >policies/ip.yaml`, 0)
	// These examples need something to exist first.
	before := map[string]string{
		"weir customers cancel-top-up": "weir customers set acme --limit monthly=+50000 --id payment-8812",
		"weir policies get":            "weir policies apply -f policies/",
		"weir invoice --where":         "weir customers set acme --plan pro",
		"weir unblock":                 "weir block ip=203.0.113.0/24",
	}
	future := time.Now().AddDate(0, 2, 0).Format(time.DateOnly)
	dates := strings.NewReplacer("2027-02-01", future, "christmas --from 2026-12-24", "christmas --from "+future)
	seen := map[string]bool{}
	var examples, last []string
	for line := range strings.Lines(strings.Join(harness.CodeBlocksOf(t, "../docs/cli.md", "sh"), "")) {
		line = dates.Replace(strings.TrimSpace(line))
		switch {
		case seen[line] || examplesNotRun.MatchString(line):
		case strings.HasPrefix(line, "weir customers delete"):
			last = append(last, line)
		default:
			examples = append(examples, line)
		}
		seen[line] = true
	}
	for _, line := range append(examples, last...) {
		t.Run(line, func(t *testing.T) {
			shell := harness.Terminal{T: t, Dir: term.Dir, In: term.In}
			if billingExamples.MatchString(line) {
				shell = harness.Terminal{T: t, Dir: shop.Dir, In: shop.In}
			}
			for prefix, command := range before {
				if strings.HasPrefix(line, prefix) {
					shell.Run(command, 0)
				}
			}
			shell.Run("set -o pipefail; "+line, 0)
		})
	}
}

func TestExamplesOfLift(t *testing.T) {
	t.Parallel()
	const conf = `listeners: [{name: web, address: "127.0.0.1:8000"}]
trusted_proxies: [127.0.0.1]
dimensions: [{name: email, from: "query:email"}]
routes: [{name: login, match: {path: /login}, respond: {body: ok}}, {name: other, respond: {body: ok}}]
policies:
  - {name: logins, routes: [login], dimensions: [ip, email], limit: 1, window: 1h, penalty: {for: 1h}}
  - {name: scanners, routes: [other], dimensions: [ip], limit: 1, window: 1h, penalty: {for: 1h}}
`
	term := harness.IsolatedTerminal(t)
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(conf), 0o600))
	term.Start("weir run", "msg=ready")
	term.Run(`curl -s -H 'X-Forwarded-For: 203.0.113.7' '127.0.0.1:8000/{login,other}?email=ann@example.org&try=[1-2]'`, 0)
	for line := range strings.Lines(strings.Join(harness.CodeBlocksOf(t, "../docs/cli.md", "sh"), "")) {
		if strings.HasPrefix(line, "weir penalties lift ") {
			term.Run(line, 0)
		}
	}
	term.Run("weir penalties | grep 203.0.113.7", 1)
}

func TestCommandAdviceWorks(t *testing.T) {
	t.Parallel()
	term, stop := tutorialTerminal(t)
	const advice = "--limit monthly=10000"
	term.Run("weir customers set acme --limit monthly=10,000", 2, "thousands separators: use "+advice)
	term.Run("weir customers set acme "+advice, 0, "monthly=10000")

	term.Run("weir run", 1, "another gateway is already running", "stop that gateway",
		"its own node.data_dir, admin.address and listener addresses")
	term.Run("weir run --node.data_dir second", 1, "already listening", "choose a free port")
	term.Run("sed s/:8000/:8001/ config.yaml >second.yaml", 0)
	term.Start("weir run -c second.yaml --node.data_dir second --admin.address 127.0.0.1:8081", "msg=ready")
	stop()
	term.Start("weir run", "msg=ready")
}
