package overlay

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"weir/internal/config"
)

func TestMisfitKeepsItsLastValidVersion(t *testing.T) {
	a := start(t, withTenant)
	b := a.peer(plain)
	a.do(put("p", "limit: 1"))
	a.do(put("child", "{parent: p, limit: 7}"))
	a.do(put("p", "limit: 2"))
	a.do(put("p", "{limit: 3, dimensions: [tenant]}"))
	a.do(put("never", "{limit: 4, parent: child, dimensions: [tenant]}"))
	b.do(put("other", "limit: 5"))
	const want = "p=2 child=7 other=5 !policy/never !policy/p"
	b.has(want)
	b.peer(plain).has(want)
	contains(t, *b.List(Policy)[0].Misfit, `policy/p 4 dimensions[0]: unknown dimension "tenant"`)
	equal(t, b.List(Policy)[0].ETag(), a.List(Policy)[0].ETag())
	equal(t, b.List(Policy)[3].Name, "never")
	b.refuses(remove("child"), "parent of never")

	fixed, err := b.Rebase(file(t, withTenant), nil)
	equal(t, []any{err, fixed.Misfits()}, "[<nil> []]")
	_, err = fixed.Rebase(file(t, plain), nil)
	contains(t, err, "DELETE /api/v1/policies/never")
	_, err = b.Rebase(file(t, plain), nil)
	equal(t, err, "<nil>")

	b.do(remove("never"))
	b.do(put("p", "limit: 6"))
	b.has("p=6 child=7 other=5")
}

func TestPolicyMovesIntoTheFile(t *testing.T) {
	a := start(t, plain)
	a.do(put("p", "limit: 1"))
	a.do(put("child", "{parent: p, limit: 2}"))
	a = a.peer("policies: [{name: p, limit: 9}]")
	a.has("p=9 child=2 !policy/p")
	a.refuses(put("p", "limit: 3"), "is defined in the configuration file")
	a.do(remove("p"))
	a.has("p=9 child=2")
	a.refuses(remove("p"), "is defined in the configuration file")
}

func TestForeignValuesAffectOnlyTheirKeys(t *testing.T) {
	a := start(t, plain)
	a.write("edit", map[string]string{"later/x": "1", "policy/bad": "[", "policy/good": `{"limit":1}`, "backpressure/later": "1", "switch/s": "sealed:2:x"})
	a.has("good=1 !backpressure/later !policy/bad !switch/s")
	a.do(restore(0))
	a.has("")
	equal(t, a.State.Get("later/x").Value, "1")
}

func TestFailedTrialIsRetried(t *testing.T) {
	a := start(t, plain)
	a.do(put("q", "limit: 1"))
	a.do(put("r", "limit: 2"))
	a.Layer = New(a.Base, a.State, nil, func(c *config.Config) error {
		if policyNamed(c, "q") != nil {
			return errors.New("no disk")
		}
		return nil
	})
	a.has("r=2 !policy/q")
	a.Layer = a.Retry(nil)
	a.has("q=1 r=2")
}

func TestFollowAnotherLog(t *testing.T) {
	a, b := start(t, plain), start(t, plain)
	a.do(put("p", "limit: 1"))
	b.do(put("q", "limit: 2"))
	a.store = b.store
	a.has("q=2")
}

// A gateway that follows each change, one that skips some and one that has just started must agree.
func TestFollowingEqualsStarting(t *testing.T) {
	a, random := start(t, plain), rand.New(rand.NewPCG(1, 2))
	lagging := a.peer(plain)
	name := func() string { return fmt.Sprint("p", random.IntN(6)) }
	for i := range 300 {
		edit := []func(*Draft) error{put(name(), fmt.Sprintf("{limit: 9, window: %ds}", i+1)), put(name(), "parent: "+name()),
			remove(name()), restore(random.Uint64N(a.State.Revision + 1))}[random.IntN(4)]
		if p, err := a.Plan(edit); err == nil {
			a.write("edit", p.Values)
		}
		if want := fmt.Sprint(a.List(Policy)); i%7 == 0 {
			equal(t, lagging.follow().List(Policy), want)
			equal(t, a.peer(plain).List(Policy), want)
		}
	}
}
