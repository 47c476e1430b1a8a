package servers

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// Etcd is one member of an etcd cluster.
type Etcd struct {
	*process
	URL string
	ctl []string
}

// StartEtcd returns the members of an empty cluster that has a leader. The flags, written as --name=value, go to each member.
// With --cert-file, --key-file and --trusted-ca-file, clients must use TLS.
func StartEtcd(t testing.TB, size int, flags ...string) []*Etcd {
	scheme, ctl := "http://", []string{"etcdctl"}
	forClient := strings.NewReplacer("--cert-file=", "--cert=", "--key-file=", "--key=", "--trusted-ca-file=", "--cacert=")
	for _, flag := range flags {
		if renamed := forClient.Replace(flag); renamed != flag {
			scheme, ctl = "https://", append(ctl, renamed)
		}
	}
	var members []*Etcd
	var peers []string
	for i := range size {
		e := &Etcd{process: newProcess(t)}
		name, peer := fmt.Sprint("m", i), "http://"+freeAddr(t)
		e.URL = scheme + e.Addr
		e.ctl = slices.Concat(ctl, []string{"--endpoints", e.URL})
		e.args = append([]string{"etcd", "--name", name, "--data-dir", e.data(), "--heartbeat-interval=50", "--election-timeout=500",
			"--listen-client-urls", e.URL, "--advertise-client-urls", e.URL,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer}, flags...)
		members, peers = append(members, e), append(peers, name+"="+peer)
	}
	for _, e := range members {
		e.args = append(e.args, "--initial-cluster", strings.Join(peers, ","))
		e.launch()
	}
	for _, e := range members {
		e.await(e.ready)
	}
	return members
}

func (e *Etcd) ready() bool {
	// etcdctl would pause for a second after a refused connection.
	return e.listens() && e.command(slices.Concat(e.ctl, []string{"endpoint", "status"})...).Run() == nil
}

// Start starts a killed member, and waits until it serves clients. That needs a majority.
func (e *Etcd) Start() {
	e.launch()
	e.await(e.ready)
}

// Wipe replaces a cluster of one member with an empty, running one at the same address.
func (e *Etcd) Wipe() {
	e.Kill()
	must(e.t, os.RemoveAll(e.data()))
	e.Start()
}

// Ctl runs etcdctl against the member, and returns its output.
func (e *Etcd) Ctl(args ...string) string {
	e.t.Helper()
	return e.run(slices.Concat(e.ctl, args)...)
}

// Status returns the member's revision, and whether it is the leader.
func (e *Etcd) Status() (revision int64, leader bool) {
	var reply [1]struct {
		Status struct {
			Leader uint64
			Header struct {
				Member   uint64 `json:"member_id"`
				Revision int64
			}
		}
	}
	must(e.t, json.Unmarshal([]byte(e.Ctl("endpoint", "status", "-w", "json")), &reply))
	s := reply[0].Status
	return s.Header.Revision, s.Leader == s.Header.Member
}
