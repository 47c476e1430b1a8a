package strict

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/limiter"
)

// logged opens a store and returns a function that reads its log.
func logged(t *testing.T, c Config) (*Store, func() string) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	s := open(completed(t, c), slog.New(slog.NewTextHandler(f, nil)), nil)
	t.Cleanup(func() {
		must(t, s.Close(context.Background()))
		must(t, f.Close())
	})
	return s, func() string {
		text, err := os.ReadFile(f.Name())
		must(t, err)
		return string(text)
	}
}

// do runs a command whose words are separated by spaces.
func (s *server) do(command string) {
	s.t.Helper()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	must(s.t, s.client().Do(context.Background(), args...).Err())
}

// A server that answers but refuses is down for as long as it refuses, and the log says so once. Each case has three stores: one with
// traffic, an idle one, and one that is opened during the refusal.
func TestRefusingServer(t *testing.T) {
	bucket, sliding := bucketOf(1e6, time.Second, 1e6), windowOf(limiter.SlidingWindow, 1e6, time.Hour)
	seats := limiter.Spec{Algorithm: limiter.Concurrency, Rate: limiter.Rate{N: 1e6}}
	for _, c := range []struct {
		name, refuse, repair, cause string
		spec                        limiter.Spec
	}{
		{"memory", "config set maxmemory 1", "config set maxmemory 0", "out of memory", bucket},
		{"memory, sliding window", "config set maxmemory 1", "config set maxmemory 0", "out of memory", sliding},
		{"replica", "replicaof 127.0.0.1 " + strconv.Itoa(freePort(t)), "replicaof no one", "read-only", bucket},
		{"min-replicas", "config set min-replicas-to-write 1", "config set min-replicas-to-write 0", "too few replicas", bucket},
		{"no SET", "acl setuser default -set", "acl setuser default +set", "no permission", bucket},
		{"no HSET", "acl setuser default -hset", "acl setuser default +hset", "no permission", sliding},
		{"no ZADD", "acl setuser default -zadd", "acl setuser default +zadd", "no permission", seats},
		{"other keys", "acl setuser default resetkeys ~other:*", "acl setuser default allkeys", "no permission", bucket},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r, p := newServer(t), policy(t, 1, c.spec)
			logs := map[*Store]func() string{}
			open := func() *Store {
				s, log := logged(t, Config{Addresses: []string{r.addr()}})
				s.Expect([]*Policy{p})
				logs[s] = log
				return s
			}
			busy, idle := open(), open()
			until(t, 10*time.Second, "both are up", func() bool { return busy.Up() && idle.Up() })
			r.do(c.refuse)
			if c.name == "min-replicas" && r.client().Eval(t.Context(), "return redis.call('SET', KEYS[1], 1)", []string{"k"}).Err() == nil {
				t.Skip("Redis 6 does not apply min-replicas-to-write to scripts")
			}
			open()
			ask := Ask{Policy: p, Key: key(1), N: 1}
			for s, log := range logs {
				until(t, 5*time.Second, "the cause is logged", func() bool {
					_, _ = busy.Take(t.Context(), []Ask{ask}, make([]Answer, 1))
					return !s.Up() && strings.Contains(log(), c.cause)
				})
			}
			for s, log := range logs {
				if s.probe(); s.Up() || strings.Count(log(), "level=WARN") != 1 {
					t.Errorf("up: %v, log:\n%s", s.Up(), log())
				}
			}
			r.do(c.repair)
			until(t, 5*time.Second, "it is up again", busy.Up)
			take(t, busy, ask)
		})
	}
}

// A user needs neither INFO nor the commands of algorithms that no policy uses.
func TestLeastPermissions(t *testing.T) {
	r := newServer(t)
	r.do("acl setuser weir on >sesame ~weir:* +evalsha +script|load +time +get +set")
	s := opened(t, Config{Addresses: []string{r.addr()}, Username: "weir", Password: "sesame"}, nil)
	take(t, s, Ask{Policy: policy(t, 1, bucketOf(1, time.Second, 1)), Key: key(1), N: 1})
}

func TestSentinelCredentials(t *testing.T) {
	master := newServer(t)
	master.do("acl setuser weir on >sesame allkeys +@all")
	plain, locked := newSentinel(t, master), newSentinel(t, master)
	locked.do("acl setuser weir on >sesame allchannels +@all")
	locked.do("acl setuser default resetpass >other")
	for _, sentinel := range []*server{plain, locked} {
		opened(t, Config{Addresses: []string{sentinel.addr()}, Master: "m", Username: "weir", Password: "sesame"}, nil)
	}
}

func TestEvictionPolicyIsReported(t *testing.T) {
	r := newServer(t, "--maxmemory-policy", "volatile-lru")
	s, log := logged(t, Config{Addresses: []string{r.addr()}})
	until(t, 10*time.Second, "it is up", s.Up)
	s.probe()
	if got := s.Stats().Servers[0].Eviction; got != "volatile-lru" || strings.Count(log(), "noeviction") != 1 {
		t.Errorf("policy %q, log:\n%s", got, log())
	}
	r.do("config set maxmemory-policy noeviction")
	until(t, 5*time.Second, "the change is seen", func() bool { return s.Stats().Servers[0].Eviction == "noeviction" })
}

func TestOutageLog(t *testing.T) {
	var o outageLog
	for _, step := range []struct {
		second int64
		event  string // ok, or the cause of a failure
		logged bool
	}{
		{0, "ok", true}, {1, "ok", false},
		{2, "", true}, {3, "", false}, {4, "memory", true}, {5, "", false}, {5, "memory", false}, {6, "ok", true},
		{7, "memory", true}, {8, "ok", false}, {9, "memory", false}, {18, "ok", false}, {19, "ok", true},
		{60, "memory", true}, {61, "ok", true},
	} {
		now, got := time.Unix(step.second, 0), false
		if step.event == "ok" {
			got = o.ended(now)
		} else {
			got = o.began(step.event, now)
		}
		if got != step.logged {
			t.Errorf("%+v: logged is %v", step, got)
		}
	}
}

type errorReply string

func (e errorReply) Error() string { return string(e) }
func (errorReply) RedisError()     {}

// Replies of versions other than the one that the tests run.
func TestOtherVersions(t *testing.T) {
	const redis6 = "ERR Error running script (call to f_1): @user_script:8: @user_script: 8: "
	for text, want := range map[string]string{
		redis6 + "-OOM command not allowed when used memory > 'maxmemory'.":                   "out of memory",
		redis6 + "-READONLY You can't write against a read only replica.":                     "read-only",
		redis6 + "WRONGTYPE Operation against a key holding the wrong kind of value":          "",
		"ERR ACL failure in script: User default has no permissions to run the 'set' command": commandDenied,
	} {
		if got := refusal(errorReply(text)); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	for _, line := range []string{"redis_mode:cluster", "server_mode:cluster"} {
		if got := modeIn("# Server\r\n" + line + "\r\nos:Linux\r\n"); got != "cluster" {
			t.Errorf("%s: mode %q", line, got)
		}
	}
}

// A denied command is reported, and fails only the policies that need it.
func TestDeniedCommandSparesOtherPolicies(t *testing.T) {
	r := newServer(t)
	r.do("acl setuser default -hset")
	bucket, sliding := policy(t, 1, bucketOf(100, time.Second, 100)), policy(t, 2, windowOf(limiter.SlidingWindow, 100, time.Hour))
	s, log := logged(t, Config{Addresses: []string{r.addr()}})
	s.Expect([]*Policy{bucket, sliding})
	until(t, 10*time.Second, "the cause is logged", func() bool { return strings.Contains(log(), noPermission) })
	for range 2 * tolerated {
		if _, err := s.Take(t.Context(), []Ask{{Policy: sliding, Key: key(1), N: 1}}, make([]Answer, 1)); err == nil {
			t.Error("a sliding window works without HSET")
		}
		take(t, s, Ask{Policy: bucket, Key: key(1), N: 1})
	}
	if st := s.Stats(); st.Up || st.Servers[0].Up || st.Trouble == "" {
		t.Errorf("%+v", st)
	}
}
