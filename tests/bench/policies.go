package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	policyBatch   = 2_000 // policies in one commit
	policyChanges = 10    // calls of each kind that changes something
	policyChecks  = 2_000
	policyPhase   = 5 * time.Second // after which no further call of a kind is sent
)

// policyScale is the stored policies of one row.
type policyScale struct {
	count int
	kind  string
	keys  string // that each policy has beside its name and condition
}

const (
	bucketKeys = `"limit": 100`
	quotaKeys  = `"limit": 100000, "algorithm": "quota", "window": "month"`
)

var policyScales = []policyScale{
	{100, "buckets", bucketKeys},
	{1_000, "buckets", bucketKeys},
	{10_000, "buckets", bucketKeys},
	{1_000, "quotas", quotaKeys},
	tooManyQuotas,
}

// tooManyQuotas is left out for the earlier binary, because 0.8.0 fails to store them.
var tooManyQuotas = policyScale{10_000, "quotas", quotaKeys}

func (s policyScale) policy(n int) string {
	return fmt.Sprintf(`{"name": "c%d", "when": "request.method == 'GET' && key == 'c%[1]d'", "dimensions": ["key"], %s}`, n, s.keys)
}

// policyFigures is the CPU time of one gateway for each call, and its memory.
type policyFigures struct {
	post, edit, reload, start, check time.Duration
	startedMiB, changedMiB           float64
}

// runPolicies measures what stored policies cost. An earlier binary's table goes only to the terminal.
func runPolicies(ctx context.Context, opt *options) error {
	if opt.before != "" {
		scales := slices.DeleteFunc(slices.Clone(policyScales), func(s policyScale) bool { return s == tooManyQuotas })
		table, err := policiesTable(ctx, opt.before, scales)
		if err != nil {
			return fmt.Errorf("the earlier build: %w", err)
		}
		fmt.Printf("The earlier build:\n\n%s\n", table)
	}
	table, err := policiesTable(ctx, opt.weir, policyScales)
	if err != nil {
		return err
	}
	return publish(opt, heading(opt, "Many policies")+policiesMethod+"\n"+table)
}

func policiesTable(ctx context.Context, binary string, scales []policyScale) (string, error) {
	var b strings.Builder
	b.WriteString("| Policies | POST, ms | Edit, ms | Reload, ms | Start, ms | Check, µs | MiB after the start | MiB after the changes |\n")
	b.WriteString("|---|--:|--:|--:|--:|--:|--:|--:|\n")
	for _, scale := range scales {
		f, err := measurePolicies(ctx, binary, scale)
		if err != nil {
			return "", fmt.Errorf("%d %s: %w", scale.count, scale.kind, err)
		}
		fmt.Fprintf(&b, "| %d %s | %d | %d | %d | %d | %d | %.0f | %.0f |\n", scale.count, scale.kind,
			f.post.Milliseconds(), f.edit.Milliseconds(), f.reload.Milliseconds(), f.start.Milliseconds(), f.check.Microseconds(),
			f.startedMiB, f.changedMiB)
	}
	return b.String(), nil
}

const policiesMethod = `One gateway has the policies in its control store, one for each customer. Each condition tests the method and then the key.
Times are the gateway's CPU time for one call, including HTTP and garbage collection. They are means of 10 changes or 2,000 checks,
or of as many as fit in five seconds. Memory is resident, with ` + "`node.limiter_memory: 4GiB`. Repeat with `make bench-policies`" + `.
`

// policyGateway is a gateway that keeps its data across starts.
type policyGateway struct {
	*server
	binary, dir string
	admin, web  int // ports
}

func (g *policyGateway) file() string { return filepath.Join(g.dir, "weir.yaml") }

func (g *policyGateway) write(version int) error {
	return os.WriteFile(g.file(), fmt.Appendf(nil, `
node: {data_dir: %q, limiter_memory: 4GiB}
admin: {address: %q}
listeners: [{name: web, address: %q}]
routes: [{name: all, respond: {body: version %d}}]
`, filepath.Join(g.dir, "data"), local(g.admin), local(g.web), version), 0o644)
}

func (g *policyGateway) start(ctx context.Context) (err error) {
	g.server, err = startServer(ctx, "weir", -1, local(g.web), nil, g.binary, "run", "-c", g.file())
	if err != nil {
		return err
	}
	return g.waitAccept(local(g.admin), time.Minute)
}

func (g *policyGateway) send(ctx context.Context, method, path, body string) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+local(g.admin)+"/api/v1/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %d %.300s", method, path, resp.StatusCode, answer)
	}
	return errors.Join(err, resp.Body.Close())
}

func (g *policyGateway) store(ctx context.Context, scale policyScale) error {
	for first := 0; first < scale.count; first += policyBatch {
		var items []map[string]string
		for n := first; n < min(scale.count, first+policyBatch); n++ {
			items = append(items, map[string]string{"text": scale.policy(n)})
		}
		body, err := json.Marshal(map[string]any{"policies": items})
		if err != nil {
			return err
		}
		if err := g.send(ctx, http.MethodPost, "changes", string(body)); err != nil {
			return err
		}
	}
	return nil
}

// cpuOf returns the gateway's mean CPU time for a call, which it repeats up to most times.
func (g *policyGateway) cpuOf(most int, call func(n int) error) (time.Duration, error) {
	before, err := readCPU(g.pid())
	if err != nil {
		return 0, err
	}
	calls := 0
	for began := time.Now(); calls < most && time.Since(began) < policyPhase; calls++ {
		if err := call(calls); err != nil {
			return 0, err
		}
	}
	after, err := readCPU(g.pid())
	return after.Sub(before).Total / time.Duration(calls), err
}

func measurePolicies(ctx context.Context, binary string, scale policyScale) (f policyFigures, err error) {
	g := &policyGateway{binary: binary}
	if g.dir, err = os.MkdirTemp("", "bench-policies"); err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(g.dir)) }()
	if g.admin, err = freePort(); err != nil {
		return f, err
	}
	if g.web, err = freePort(); err != nil {
		return f, err
	}
	if err := g.write(0); err != nil {
		return f, err
	}
	if err := g.start(ctx); err != nil {
		return f, err
	}
	scale.count -= policyChanges // The POSTs add these.
	err = g.store(ctx, scale)
	g.stop()
	if err != nil {
		return f, err
	}
	if err := g.start(ctx); err != nil {
		return f, err
	}
	defer g.stop()
	return g.measure(ctx, scale)
}

// measure measures a gateway that has just started with the stored policies.
func (g *policyGateway) measure(ctx context.Context, scale policyScale) (f policyFigures, err error) {
	if err := g.send(ctx, http.MethodGet, "policies/c0", ""); err != nil {
		return f, err
	}
	started, err := readCPU(g.pid())
	if err != nil {
		return f, err
	}
	f.start = started.Total
	if f.startedMiB, err = residentMiB(g.pid()); err != nil {
		return f, err
	}
	for _, phase := range []struct {
		cpu  *time.Duration
		most int
		call func(n int) error
	}{
		{&f.check, policyChecks, func(n int) error {
			return g.send(ctx, http.MethodPost, "check", fmt.Sprintf(`{"key": "c%d", "metadata": {"method": "GET", "endpoint": "/"}}`, n%scale.count))
		}},
		{&f.post, policyChanges, func(n int) error { return g.send(ctx, http.MethodPost, "policies", scale.policy(scale.count+n)) }},
		{&f.edit, policyChanges, func(n int) error {
			return g.send(ctx, http.MethodPatch, "policies/c0", fmt.Sprintf(`{"limit": %d}`, 200+n))
		}},
		{&f.reload, policyChanges, func(n int) error { return errors.Join(g.write(n+1), g.send(ctx, http.MethodPost, "config/reload", "")) }},
	} {
		if *phase.cpu, err = g.cpuOf(phase.most, phase.call); err != nil {
			return f, err
		}
	}
	f.changedMiB, err = residentMiB(g.pid())
	return f, err
}
