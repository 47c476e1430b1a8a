package servers

import (
	"bytes"
	"context"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"weir/internal/base/need"
)

// Topic is the gateway's default topic. A Kafka has it, with three partitions.
const Topic = "weir.events"

// Kafka is franz-go's broker, inside the test's process. It keeps its address and records across Kill and Start.
type Kafka struct {
	*kfake.Cluster // nil after Kill
	Addr           string
	Options        []kfake.Opt // for the next Start

	t   testing.TB
	dir string
}

// NewKafka starts a broker.
func NewKafka(t testing.TB, options ...kfake.Opt) *Kafka {
	if testing.Short() {
		t.Skip("needs a broker and kcat")
	}
	k := &Kafka{Addr: freeAddr(t), Options: options, t: t, dir: t.TempDir()}
	t.Cleanup(k.Kill)
	k.Start()
	return k
}

// Start starts the broker again after Kill.
func (k *Kafka) Start() {
	var err error
	port := int(netip.MustParseAddrPort(k.Addr).Port())
	k.Cluster, err = kfake.NewCluster(append(k.Options, kfake.Ports(port), kfake.DataDir(k.dir), kfake.SeedTopics(3, Topic))...)
	must(k.t, err)
}

// Kill stops the broker.
func (k *Kafka) Kill() {
	if k.Cluster != nil {
		k.Close()
		k.Cluster = nil
	}
}

// Read returns the values on the topic as kcat prints them, one a line. args go to kcat.
func (k *Kafka) Read(args ...string) []string {
	k.t.Helper()
	need.Program(k.t, "kcat")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var complaints bytes.Buffer
	kcat := exec.CommandContext(ctx, "kcat", append([]string{"-b", k.Addr, "-C", "-t", Topic, "-e", "-q", "-X", "fetch.wait.max.ms=10"}, args...)...)
	kcat.Stderr = &complaints
	out, err := kcat.Output()
	if err != nil {
		k.t.Fatalf("kcat: %v\n%s", err, &complaints)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}
