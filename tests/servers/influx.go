package servers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Series is the points of one metric with one set of tags.
type Series struct {
	Tags   map[string]string `json:"metric"`
	Values []float64
	Times  []int64 `json:"timestamps"` // Unix milliseconds
}

// MetricStore is a server that takes InfluxDB's line protocol.
type MetricStore struct {
	*process
	WriteURL string
	Read     func(metric string) []Series // takes the Prometheus name
}

// The user and password that a MetricStore demands.
const MetricUser, MetricPassword = "weir", "pass:word"

// Debian's build and InfluxData's name the switch for usage reports differently.
const influxConfig = `reporting-enabled = false
reporting-disabled = true
bind-address = %q
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[monitor]
store-enabled = false
[http]
bind-address = %q
auth-enabled = true
`

// StartInfluxDB returns InfluxDB 1 with an empty database.
func StartInfluxDB(t testing.TB) *MetricStore {
	s := &MetricStore{process: newProcess(t)}
	must(t, os.WriteFile(filepath.Join(s.dir, "config"), fmt.Appendf(nil, influxConfig, freeAddr(t), s.Addr), 0o644))
	s.args, s.WriteURL = []string{"influxd", "run", "-config", "config"}, "http://"+s.Addr+"/write?db=weir"
	s.Start()
	query := func(q string) string { return s.post("/query?db=weir&epoch=ms&q=" + url.QueryEscape(q)) }
	query("CREATE USER " + MetricUser + " WITH PASSWORD '" + MetricPassword + "' WITH ALL PRIVILEGES")
	query("CREATE DATABASE weir")
	s.Read = func(metric string) (all []Series) {
		var reply struct {
			Results [1]struct {
				Series []struct {
					Tags   map[string]string
					Values [][2]float64
				}
			}
		}
		cut := strings.LastIndexByte(metric, '_')
		must(t, json.Unmarshal([]byte(query(fmt.Sprintf("SELECT %q FROM %q GROUP BY *", metric[cut+1:], metric[:cut]))), &reply))
		for _, found := range reply.Results[0].Series {
			series := Series{Tags: found.Tags}
			for _, point := range found.Values {
				series.Times, series.Values = append(series.Times, int64(point[0])), append(series.Values, point[1])
			}
			all = append(all, series)
		}
		return all
	}
	return s
}

// StartVictoriaMetrics returns an empty VictoriaMetrics, with the write URL of InfluxDB 2.
func StartVictoriaMetrics(t testing.TB) *MetricStore {
	s := &MetricStore{process: newProcess(t)}
	s.args = []string{"victoria-metrics", "-httpListenAddr", s.Addr, "-storageDataPath", s.data(), "-memory.allowedBytes=64MB",
		"-httpAuth.username", MetricUser, "-httpAuth.password", MetricPassword}
	s.WriteURL = "http://" + s.Addr + "/api/v2/write?org=test&bucket=weir"
	s.Start()
	reads := 0
	s.Read = func(metric string) (all []Series) {
		s.post("/internal/force_flush")
		reads++ // the server caches a selector's series for seconds, so each read uses another selector
		for line := range strings.Lines(s.post("/api/v1/export?match[]=" + url.QueryEscape(fmt.Sprintf(`%s{read!="%d"}`, metric, reads)))) {
			var series Series
			must(t, json.Unmarshal([]byte(line), &series))
			all = append(all, series)
		}
		return all
	}
	return s
}

// Start starts a killed server, and waits until it accepts connections.
func (s *MetricStore) Start() {
	s.launch()
	s.await(s.listens)
}

func (s *MetricStore) post(path string) string {
	s.t.Helper()
	resp, err := http.Post(fmt.Sprintf("http://%s@%s%s", url.UserPassword(MetricUser, MetricPassword), s.Addr, path), "", nil)
	must(s.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s %s %v", path, resp.Status, body, err)
	}
	return string(body)
}
