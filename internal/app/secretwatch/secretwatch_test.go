package secretwatch

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/config"
)

// gateway has the secrets redis.password and admin.tokens[0].token.
type gateway struct {
	t       *testing.T
	dir     string
	watcher *Watcher
	log     bytes.Buffer
	active  atomic.Pointer[config.Config]
	applied atomic.Int32
	busy    atomic.Bool // Apply fails
	refused atomic.Bool // Redis refuses the new password
}

const token = "token-0123456789abcdef"

func start(t *testing.T) *gateway {
	g := &gateway{t: t, dir: t.TempDir()}
	g.save("password", "one")
	g.save("token", token)
	g.reload("password")
	g.watcher = New(Options{
		Log:       slog.New(slog.NewTextHandler(&g.log, nil)),
		Active:    g.active.Load,
		Reloading: new(sync.Mutex),
		Apply: func(c *config.Config) error {
			if g.busy.Load() {
				return errors.New("the disk is busy")
			}
			g.applied.Add(1)
			g.active.Store(c)
			return nil
		},
		Refused: func() []string {
			if g.refused.Load() {
				return []string{"redis.password"}
			}
			return nil
		},
	})
	g.watcher.files.PollOnly = true
	go g.watcher.Run(t.Context())
	g.expect("one", token, "")
	return g
}

func (g *gateway) save(name, text string) {
	g.t.Helper()
	if err := os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func (g *gateway) reload(passwordFile string) {
	g.t.Helper()
	text := fmt.Appendf(nil, `listeners: [{name: web, address: "127.0.0.1:8000"}]
routes: [{name: all, respond: {body: ok}}]
admin: {tokens: [{name: ops, role: admin, token: "file:%s/token"}]}
redis: {addresses: ["127.0.0.1:6379"], password: "file:%[1]s/%s"}`, g.dir, passwordFile)
	c, err := config.Source{Name: "stdin", Text: text}.Load()
	if err != nil {
		g.t.Fatal(err)
	}
	g.active.Store(c)
}

// expect checks the secrets after the promised 15 s. problem is a part of the problems, or empty if there is none.
func (g *gateway) expect(password, token, problem string) {
	g.t.Helper()
	time.Sleep(15 * time.Second)
	synctest.Wait()
	c := g.active.Load()
	if string(c.Redis.Password) != password || string(c.Admin.Tokens[0].Token) != token {
		g.t.Errorf("got %s and %s, want %s and %s", string(c.Redis.Password), string(c.Admin.Tokens[0].Token), password, token)
	}
	problems := g.watcher.Problems()
	if (len(problems) == 0) != (problem == "") || !strings.Contains(fmt.Sprint(problems), problem) {
		g.t.Errorf("problems %v, want %q", problems, problem)
	}
}

func TestSecretsChangeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t)
		g.save("password", "two\n")
		g.save("token", token+"2")
		g.expect("two", token+"2", "")
		if n := g.applied.Load(); n != 1 {
			t.Errorf("%d configurations were applied", n)
		}
	})
}

func TestBadSecretHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t)
		g.save("token", "hunter2")
		g.save("password", "two")
		g.expect("two", token, "admin.tokens[0].token")
		if log := g.log.String(); strings.Count(log, "cannot use the changed secret") != 1 || strings.Contains(log, "hunter2") {
			t.Errorf("log: %s", log)
		}
		g.save("token", "\n")
		g.expect("two", token, "is empty")
		if err := os.Remove(filepath.Join(g.dir, "token")); err != nil {
			t.Fatal(err)
		}
		g.save("password", "three")
		g.expect("three", token, "does not exist")
		g.save("token", token)
		g.expect("three", token, "")
	})
}

func TestFailedApplyIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t)
		g.busy.Store(true)
		g.save("password", "two")
		g.expect("one", token, "the disk is busy")
		g.busy.Store(false)
		g.refused.Store(true)
		g.expect("two", token, "the server rejected")
		g.refused.Store(false)
		g.expect("two", token, "")
	})
}

func TestReloadMovesTheWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := start(t)
		g.save("password", "")
		g.expect("one", token, "is empty")
		g.save("other", "two")
		g.reload("other")
		g.save("other", "three") // before the watch has moved
		g.expect("three", token, "")
	})
}
