package monitoring

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/tests/harness"
	"weir/tests/servers"
)

// signatures returns the value of Webhook-Signature for those keys, sorted.
func signatures(r *http.Request, body []byte, keys ...string) (all []string) {
	for _, key := range keys {
		mac := hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		all = append(all, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	}
	slices.Sort(all)
	return all
}

func TestHTTPReceiversTakeHeadersAndTLS(t *testing.T) {
	t.Parallel()
	const (
		newKey = "the key that signs today"
		oldKey = "the key of the past year"
	)
	for name, c := range map[string]struct {
		host       string // the only name in the server's certificate
		clientAuth tls.ClientAuthType
		settings   string
	}{
		"mutual TLS": {
			host:       "receiver.test",
			clientAuth: tls.RequireAndVerifyClientCert,
			settings:   `ca: "@ca", cert: "@cert", key: "@key", server_name: receiver.test`,
		},
		"an IP address with only ca": {host: "127.0.0.1", settings: `ca: "@ca"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var called sync.Map // by the first segment of the path
			mock := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				receiver := strings.Split(r.URL.Path, "/")[1]
				body, _ := io.ReadAll(r.Body)
				if r.Header.Get("X-Api-Key") != "sesame" {
					t.Errorf("%s lacks its header: %v", receiver, r.Header)
				}
				got := slices.Sorted(strings.FieldsSeq(r.Header.Get("Webhook-Signature")))
				signed := receiver == "hook" || receiver == "alert"
				if want := signatures(r, body, newKey, oldKey); signed && !slices.Equal(got, want) {
					t.Errorf("%s has the signatures %q, want %q", receiver, got, want)
				}
				if _, again := called.LoadOrStore(receiver, true); receiver == "alert" && !again {
					http.Error(w, "no pager for the key sesame", http.StatusForbidden)
				}
			}))
			ca := harness.NewAuthority(t)
			mock.TLS = &tls.Config{
				Certificates: []tls.Certificate{ca.Pair("server", c.host)},
				ClientAuth:   c.clientAuth,
				ClientCAs:    ca.Pool,
			}
			mock.StartTLS()
			t.Cleanup(mock.Close)

			cert, key := ca.Issue("client", "weir")
			w := harness.Start(t, fmt.Sprintf(`
node: {name: gw, data_dir: data}
admin: {address: "@admin"}
listeners: [{name: web, address: "@web"}]
routes: [{name: ok, respond: {status: 200}}]
dimensions: [{name: tenant, from: "header:x-tenant"}]
usage: {by: [tenant]}
policies: [{name: plan, dimensions: [tenant], limit: 2, window: 1h}]
events: {webhooks: [{name: hook, url: "@mock/hook", %[1]s, %[2]s}]}
alerts: {receivers: [{name: pager, url: "@mock/alert", %[1]s, %[2]s}]}
telemetry:
  access_log: {output: "off"}
  influx: {url: "@mock/write?db=weir", interval: 500ms, %[1]s}
  tracing: {otlp: "@mock/v1/traces", sample: 100%%, %[1]s}
`, c.settings+", headers: [{name: x-api-key, value: sesame}]", `secret: "@new", previous_secret: "@old"`),
				map[string]string{
					"mock": mock.URL,
					"ca":   ca.File,
					"cert": cert,
					"key":  key,
					"new":  base64.StdEncoding.EncodeToString([]byte(newKey)),
					"old":  base64.StdEncoding.EncodeToString([]byte(oldKey)),
				})
			exceedPlan(w, "acme")
			w.Ctl(t, "alerts test", 1, "403", "no pager for the key")
			w.Ctl(t, "alerts test", 0, "pager: delivered")
			for _, receiver := range []string{"hook", "write", "v1"} {
				harness.Eventually(t, 20*time.Second, "a request to /"+receiver, func() bool {
					_, ok := called.Load(receiver)
					return ok
				})
			}
			_, shown := w.Admin("GET", "/api/v1/config", "")
			w.Stop()
			if shown += w.Log.String(); strings.Contains(shown, "sesame") {
				t.Errorf("a header's value is shown in:\n%s", shown)
			}
		})
	}
}

func TestKafkaCompression(t *testing.T) {
	t.Parallel()
	for codec, want := range map[string]uint8{"none": 0, "gzip": 1, "zstd": 4} { // Kafka's numbers
		t.Run(codec, func(t *testing.T) {
			t.Parallel()
			broker := servers.NewKafka(t)
			w := harness.Start(t, eventsConfig+`
listeners: [{name: web, address: "@web"}]
routes: [{name: ok, respond: {status: 200}}]
events: {kafka: {brokers: ["@broker"], types: [limit.reached], compression: `+codec+`}}
`, map[string]string{"broker": broker.Addr})
			tenant := strings.Repeat("acme", 15) // a batch is compressed only if that makes it smaller
			exceedPlan(w, tenant)
			harness.Eventually(t, 20*time.Second, "delivery", func() bool {
				return w.Metric("weir_sink_last_success_timestamp_seconds", "kafka") > 0
			})
			if got := broker.Read(); len(got) != 1 || !strings.Contains(got[0], tenant) {
				t.Fatalf("kcat read %q", got)
			}
			consumer, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr), kgo.ConsumeTopics(servers.Topic))
			harness.NoError(t, err)
			defer consumer.Close()
			fetches := consumer.PollRecords(t.Context(), 1)
			harness.NoError(t, fetches.Err())
			if got := fetches.Records()[0].Attrs.CompressionType(); got != want {
				t.Errorf("the record has codec %d, want %d", got, want)
			}
		})
	}
}
