package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/admin/api"
)

// baseConfig is the part of the configuration that no demonstration is about.
const baseConfig = `
node: {name: %[1]s, data_dir: %[1]s}
admin: {address: "127.0.0.1:0"}
listeners: [{name: web, address: "127.0.0.1:0"}%[2]s]
dimensions: [{name: tenant, from: "header:x-tenant"}, {name: user, from: "header:x-user-id"}]
telemetry: {access_log: {output: "off"}, log: {format: json}}
shutdown_timeout: 1s
`

// gateway is a child process.
type gateway struct {
	name, url, admin string
	innerURL         string // empty without stage.hasInnerListener
	logFile          string
	stop             func()
	life             context.Context // ends when the process has exited
	final            metrics         // its last report, if the script has killed it
	clients          responses       // what clients got from it
}

// start shows a configuration and runs one gateway with it.
func (s *stage) start(config string, a ...any) *gateway {
	config = s.showConfig(config, a...)
	g := s.launch(config)
	s.awaitGateways()
	return g
}

func (s *stage) showConfig(config string, a ...any) string {
	config = fmt.Sprintf(config, a...)
	fmt.Fprintln(s.Out, strings.ReplaceAll(config, "\n", "\n    "))
	return config
}

func (s *stage) launch(config string) *gateway {
	name := fmt.Sprint("gateway-", len(s.gateways)+1)
	path := filepath.Join(s.sandbox.dir, name)
	inner := ""
	if s.hasInnerListener {
		inner = `, {name: inner, address: "127.0.0.1:0"}`
	}
	s.must(os.WriteFile(path+".yaml", fmt.Appendf([]byte(config), baseConfig, name, inner), 0o600))
	log, err := os.Create(path + ".log")
	s.must(err)
	defer log.Close()
	cmd := s.sandbox.command(s.ctx, slices.Concat(s.Gateway, []string{"-c", name + ".yaml"}))
	cmd.Env = append(cmd.Env, s.env...)
	cmd.Stderr = log
	s.must(s.sandbox.group.start(cmd))
	life, exited := context.WithCancelCause(context.Background())
	s.tasks.Go(func() { exited(cmd.Wait()) })
	g := &gateway{name: name, logFile: log.Name(), life: life, stop: func() { _ = cmd.Process.Kill() }}
	s.gateways = append(s.gateways, g)
	return g
}

// awaitGateways reads each gateway's addresses from its log.
func (s *stage) awaitGateways() {
	fmt.Fprintln(s.Out)
	for _, g := range s.gateways {
		if g.admin != "" {
			continue
		}
		var log []byte
		s.await(2*patience, func() bool {
			exited := g.life.Err() != nil
			log, _ = os.ReadFile(g.logFile)
			for line := range strings.Lines(string(log)) {
				var entry struct{ Msg, Listener, Address, Admin string }
				_ = json.Unmarshal([]byte(line), &entry) // the last line may be incomplete
				switch {
				case entry.Msg == "listening" && entry.Listener == "inner":
					g.innerURL = "http://" + entry.Address + "/"
				case entry.Msg == "listening":
					g.url = "http://" + entry.Address + "/"
				case entry.Msg == "ready":
					g.admin = "http://" + entry.Admin
				}
			}
			return exited || g.admin != ""
		})
		if g.admin == "" {
			s.must(fmt.Errorf("%s did not start:\n%s", g.name, log))
		}
		fmt.Fprintf(s.Out, "%s serves %s   console: %s/console/\n", g.name, g.url, g.admin)
	}
}

// kill ends a gateway with SIGKILL.
func (s *stage) kill(g *gateway) {
	g.final = s.settledMetrics(g)
	g.stop()
	<-g.life.Done()
}

var adminClient = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}

// client returns a client for the admin API.
func (g *gateway) client() *api.Client { return &api.Client{Address: g.admin, HTTP: adminClient} }

// metrics is a page in the Prometheus text format.
type metrics string

func (s *stage) metrics(g *gateway) metrics {
	if g.final != "" {
		return g.final
	}
	page, err := api.Metrics.Call(s.ctx, g.client(), api.None{})
	s.must(err)
	return metrics(page)
}

// sum adds up the series of a metric that have all the given label values.
func (m metrics) sum(name string, values ...string) (sum float64) {
	for line := range strings.Lines(string(m)) {
		lacks := func(value string) bool { return !strings.Contains(line, `"`+value+`"`) }
		if end := strings.IndexAny(line, "{ "); end > 0 && line[:end] == name && !slices.ContainsFunc(values, lacks) {
			fields := strings.Fields(line)
			n, _ := strconv.ParseFloat(fields[len(fields)-1], 64)
			sum += n
		}
	}
	return sum
}
