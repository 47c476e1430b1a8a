package kafka

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
	"weir/tests/servers"
)

func numbered(n int) (batch []event.Event) {
	for i := range n {
		batch = append(batch, event.Event{ID: fmt.Sprint(i), Key: fmt.Sprint(i), Source: "/weir/a", Time: time.Now()})
	}
	return batch
}

// send uses a new sink, as a gateway does after a restart.
func send(t *testing.T, broker *servers.Kafka, o Options, batches ...[]event.Event) (dropped []string, err error) {
	o.Brokers, o.Topic, o.Log = []string{broker.Addr}, servers.Topic, slog.New(slog.NewTextHandler(t.Output(), nil))
	s := New(o)
	defer s.Close()
	for _, batch := range batches {
		err = nil
		for i, outcome := range s.Deliver(t.Context(), batch) {
			if outcome.Kind == sink.Refused {
				dropped = append(dropped, batch[i].ID)
			} else if outcome.Err != nil {
				err = outcome.Err
			}
		}
	}
	return dropped, err
}

func TestResending(t *testing.T) {
	foreign, large := numbered(2), numbered(4)
	foreign[0].Source, large[1].Subject = "/weir/b", strings.Repeat("x", 2<<20)
	fault := func(key kmsg.Key, err *kerr.Error, count int) func(*servers.Kafka) {
		return func(k *servers.Kafka) {
			k.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Topic: servers.Topic, Err: err, Count: count})
		}
	}
	for name, c := range map[string]struct {
		before        []event.Event
		then          func(*servers.Kafka)
		after         [][]event.Event
		want, dropped string
	}{
		"lost cursor":          {before: numbered(4), after: [][]event.Event{numbered(2), numbered(6)[2:]}, want: "012345"},
		"restarted broker":     {before: numbered(4), then: func(k *servers.Kafka) { k.Kill(); k.Start() }, after: [][]event.Event{numbered(6)}, want: "012345"},
		"lost acknowledgement": {before: numbered(1), then: fault(kmsg.Produce, kerr.RequestTimedOut, 1), after: [][]event.Event{numbered(6)}, want: "012345"},
		"failed send":          {before: numbered(1), then: fault(kmsg.Produce, kerr.TopicAuthorizationFailed, 1), after: [][]event.Event{numbered(6), numbered(6)}, want: "012345"},
		"no right to read":     {before: numbered(1), then: fault(kmsg.Fetch, kerr.TopicAuthorizationFailed, 1), after: [][]event.Event{numbered(2)}, want: "001"},
		"another gateway's id": {before: foreign, after: [][]event.Event{numbered(2)}, want: "001"},
		"too large":            {before: numbered(1), after: [][]event.Event{large}, want: "023", dropped: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker := servers.NewKafka(t)
			if _, err := send(t, broker, Options{}, c.before); err != nil {
				t.Fatal(err)
			}
			if c.then != nil {
				c.then(broker)
			}
			dropped, err := send(t, broker, Options{}, c.after...)
			keys := broker.Read("-f", `%k\n`)
			if slices.Sort(keys); err != nil || strings.Join(keys, "") != c.want || strings.Join(dropped, "") != c.dropped {
				t.Errorf("topic %v, dropped %v, error %v; want %s and %q", keys, dropped, err, c.want, c.dropped)
			}
		})
	}
}

func TestTLSAndSASL(t *testing.T) {
	lender := httptest.NewTLSServer(nil) // of a certificate
	lender.Close()
	for _, mechanism := range []string{"plain", "scram-sha-256", "scram-sha-512"} {
		t.Run(mechanism, func(t *testing.T) {
			t.Parallel()
			broker := servers.NewKafka(t, kfake.TLS(lender.TLS), kfake.EnableSASL(), kfake.Superuser(strings.ToUpper(mechanism), "weir", "sesame"))
			good := Options{TLS: lender.Client().Transport.(*http.Transport).TLSClientConfig, SASL: mechanism, Username: "weir", Password: "sesame"}
			if _, err := send(t, broker, good, numbered(1)); err != nil {
				t.Error(err)
			}
			wrong, untrusted := good, good
			wrong.Password, untrusted.TLS = "sesame2", new(tls.Config)
			for want, o := range map[string]Options{"SASL": wrong, "certificate": untrusted} {
				if _, err := send(t, broker, o, numbered(1)); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(err.Error(), "sesame") {
					t.Errorf("got %v, want an error about %s", err, want)
				}
			}
		})
	}
}

func newSink(t *testing.T, broker *servers.Kafka, compression string) *Sink {
	s := New(Options{Brokers: []string{broker.Addr}, Topic: servers.Topic, Compression: compression, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(s.Close)
	return s
}

func TestTopicThatRejectsEverything(t *testing.T) {
	t.Parallel()
	broker := servers.NewKafka(t)
	broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: servers.Topic, Err: kerr.InvalidRecord, Count: 100})
	for _, outcome := range newSink(t, broker, "").Deliver(t.Context(), numbered(3)) {
		if outcome.Kind != sink.Refused || !strings.Contains(outcome.Err.Error(), "INVALID_RECORD") {
			t.Errorf("%+v", outcome)
		}
	}
}

func TestErrorsNameTheirCure(t *testing.T) {
	for cure, fault := range map[string]*kerr.Error{
		"min.insync.replicas":              kerr.NotEnoughReplicas,
		"events.kafka.compression to none": kerr.UnsupportedCompressionType,
	} {
		t.Run(fault.Message, func(t *testing.T) {
			t.Parallel()
			broker := servers.NewKafka(t)
			broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: servers.Topic, Err: fault, Count: 1000})
			if got := newSink(t, broker, "").Deliver(t.Context(), numbered(1))[0]; !strings.Contains(fmt.Sprint(got.Err), cure) {
				t.Errorf("got %+v, want an error that names %s", got, cure)
			}
		})
	}
}

func TestOlderEventIsReadBackToo(t *testing.T) {
	t.Parallel()
	broker := servers.NewKafka(t)
	batch := numbered(2)
	batch[1].Time = time.Now().Add(time.Hour)
	newSink(t, broker, "").Deliver(t.Context(), batch[:1])
	s := newSink(t, broker, "")
	s.Deliver(t.Context(), batch[1:])
	if got := s.Deliver(t.Context(), batch[:1]); got[0].Kind != sink.Taken || len(broker.Read()) != 2 {
		t.Errorf("%+v; the topic has %q", got, broker.Read())
	}
}

func TestCompression(t *testing.T) {
	for compression, codec := range map[string]uint8{"none": 0, "gzip": 1, "": 2, "snappy": 2, "lz4": 3, "zstd": 4} {
		t.Run(compression, func(t *testing.T) {
			t.Parallel()
			broker := servers.NewKafka(t)
			batch := numbered(1)
			batch[0].Subject = strings.Repeat("x", 10_000)
			s := newSink(t, broker, compression)
			if got := s.Deliver(t.Context(), batch); got[0].Kind != sink.Taken {
				t.Fatalf("%+v", got)
			}
			reader, err := s.options.newClient(kgo.ConsumeTopics(servers.Topic))
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			if got := reader.PollFetches(t.Context()).Records()[0].Attrs.CompressionType(); got != codec {
				t.Errorf("codec %d, want %d", got, codec)
			}
		})
	}
}
