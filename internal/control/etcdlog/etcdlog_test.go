package etcdlog

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"weir/internal/control"
	"weir/internal/control/conform"
	"weir/tests/servers"
)

func open(t *testing.T, o Options, endpoints ...string) *Log {
	o.Name, o.Endpoints = "sample", endpoints
	l, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func compact(e *servers.Etcd) {
	e.Ctl("put", "other", "x") // a revision can be compacted only once
	revision, _ := e.Status()
	e.Ctl("compact", "--physical", fmt.Sprint(revision))
}

func TestConformance(t *testing.T) {
	t.Parallel()
	members := servers.StartEtcd(t, 3)
	proxy := servers.StartProxy(t, members[0].Addr)
	urls := []string{"http://" + proxy.Addr, members[1].URL, members[2].URL}
	next := func() control.Log { // each gateway prefers another member
		urls = []string{urls[1], urls[2], urls[0]}
		return open(t, Options{}, urls...)
	}
	killLeader := func() {
		for i := 0; ; i++ {
			if _, leader := members[i%3].Status(); leader {
				members[i%3].Kill()
				_, _ = next().Read(conform.Patience(t), 1<<40) // waits for the election
				members[i%3].Start()
				return
			}
		}
	}
	conform.Run(t, next, func() { proxy.LoseReply("kv/txn") }, func() { compact(members[0]) }, proxy.Cut, killLeader)
}

func TestBadNetwork(t *testing.T) {
	t.Parallel()
	e := servers.StartEtcd(t, 1)[0]
	sample, err := os.ReadFile("testdata/v1.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(sample)) {
		e.Ctl(strings.Fields("put " + line)...)
	}
	hung, proxy := servers.StartProxy(t, e.Addr), servers.StartProxy(t, e.Addr)
	hung.Hang()
	l := open(t, Options{}, "http://"+hung.Addr, "http://"+proxy.Addr+"/")
	conform.EndsAt(t, l, 17)
	proxy.Silence()
	conform.Appends(t, l, 18)
	proxy.LoseReply("kv/txn")
	conform.Doubts(t.Context(), t, l, 19)
	conform.Wakes(t, l, 20, func() { compact(e); conform.Appends(t, l, 20) })
	e.Kill()
	conform.Refuses(t, open(t, Options{}, e.URL), 21, "connection refused")
}

func TestNoSpace(t *testing.T) {
	t.Parallel()
	e := servers.StartEtcd(t, 1, "--quota-backend-bytes=400000", "--backend-batch-limit=1")[0]
	l := open(t, Options{}, e.URL)
	var last uint64
	for last < 100 && !errors.Is(l.Append(t.Context(), last+1, make([]byte, 50_000)), control.ErrAway) {
		last++
	}
	conform.Refuses(t, l, last+1, "alarm disarm")
	wantCheck(t, l, control.ErrRefused)
	conform.EndsAt(t, l, last)
	if err := l.Trim(t.Context(), last); err != nil {
		t.Fatal(err)
	}
	revision, _ := e.Status()
	e.Ctl("compact", "--physical", fmt.Sprint(revision))
	e.Ctl("defrag")
	e.Ctl("alarm", "disarm")
	before, _ := e.Status()
	wantCheck(t, l, nil)
	if after, _ := e.Status(); after != before {
		t.Errorf("the check has moved etcd from revision %d to %d", before, after)
	}
	conform.Appends(t, l, last+1)
}

func TestOtherServersAreNoEmptyLog(t *testing.T) {
	for status, advice := range map[int]string{200: "does not appear to be an etcd", 404: "enable-grpc-gateway", 502: "502 Bad Gateway"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "{}", status) }))
		conform.Refuses(t, open(t, Options{}, server.URL), 1, advice)
		server.Close()
	}
}

func wantCheck(t *testing.T, l *Log, want error) {
	t.Helper()
	if err := l.CheckWrite(t.Context()); !errors.Is(err, want) {
		t.Errorf("CheckWrite: %v, want %v", err, want)
	}
}
