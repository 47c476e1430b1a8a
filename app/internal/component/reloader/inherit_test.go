package reloader

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/fleet"
	"weir/internal/api"
	"weir/internal/rpc"
)

// gatewaySet has the gateways that can reach each other, by name.
type gatewaySet map[string]*fixture

// peer implements Peers. The zero value is alone.
type peer struct {
	cluster     gatewaySet
	seesForeign bool
	handlers    map[string]func(context.Context, []byte) ([]byte, error)
}

func (p *peer) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	if p.handlers == nil {
		p.handlers = map[string]func(context.Context, []byte) ([]byte, error){}
	}
	p.handlers[topic] = h
}

func (p *peer) Ask(ctx context.Context, name, topic string, body []byte) ([]byte, error) {
	if h := p.cluster[name].peer.handlers[topic]; h != nil {
		return h(ctx, body)
	}
	return nil, rpc.ErrNoHandler
}

func (p *peer) AskAll(ctx context.Context, topic string, body []byte) (replies []fleet.Reply) {
	for _, name := range slices.Sorted(maps.Keys(p.cluster)) {
		if &p.cluster[name].peer != p {
			reply, err := p.Ask(ctx, name, topic, body)
			replies = append(replies, fleet.Reply{Node: name, Body: reply, Err: err})
		}
	}
	return replies
}

func (p *peer) HasForeignPeers() bool { return p.seesForeign }

const (
	clusterKey  = ", key: 'c2hhcmVkLWJ5LXRoZS1nYXRld2F5cy1vZi1hLXRlc3Q='"
	clusterMain = teamsMain + "cluster: {enabled: true, bind: '127.0.0.1:7946'" + clusterKey + "}\n"

	lawGuarded = "routes: [{name: law, use: [staff], match: {path: '/law/*'}, pool: app}]\n"
	lawNarrow  = "routes: [{name: law, use: [staff], match: {path: '/law/new/*'}, pool: app}]\n"
	lawExposed = "requests for the route law can pass through the route rest"
)

// join starts a gateway with an empty disk. Its main file has its name, and law is a team's file, unless it is empty.
func (c gatewaySet) join(t *testing.T, name, main, law string) *fixture {
	t.Helper()
	f := c.activate(t, name, main, law)
	must(t, f.Start(t.Context()))
	return f
}

// activate is the part of join before Start.
func (c gatewaySet) activate(t *testing.T, name, main, law string) *fixture {
	t.Helper()
	for _, older := range c {
		older.sharing.began = older.sharing.began.Add(-time.Minute)
	}
	f := &fixture{t: t, name: name, dataDir: t.TempDir(), onPrepare: func() error { return nil }, peer: peer{cluster: c}}
	dir := t.TempDir()
	files := map[string]string{name + ".yaml": string(f.complete(main)), "team-law.yaml": law, "team-z.yaml": lastTeam}
	for file, text := range files {
		if text != "" {
			must(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
	}
	must(t, f.boot(config.Source{Name: filepath.Join(dir, name+".yaml")}, openStore(t, nil)))
	c[name] = f
	return f
}

// expectLoss checks a warning that weir reload would clear. An empty text means that there must be none.
func (f *fixture) expectLoss(want string) {
	f.t.Helper()
	got := f.Active().AccessWarnings().Error()
	if !strings.Contains(got, want) || strings.Contains(got, "weir reload") != (want != "") {
		f.t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func (f *fixture) poll() { f.sharing.inherit(f.t.Context(), f.sharing.askForSummaries(f.t.Context())) }

func (f *fixture) confirm() {
	f.t.Helper()
	_, err := f.reloadAndConfirm(new(api.Write))
	must(f.t, err)
}

func (f *fixture) editLaw(text string) {
	f.t.Helper()
	must(f.t, os.WriteFile(f.path("team-law.yaml"), []byte(text), 0o600))
	_, err := f.Reload(&api.Write{From: byWatcher})
	must(f.t, err)
}

func TestRollingUpdatePassesOnWhatAnEditHasExposed(t *testing.T) {
	for name, c := range map[string]struct{ law, want string }{
		"unchanged": {law: lawGuarded},
		"harmless":  {law: strings.Replace(lawGuarded, "pool:", "timeout: 1m, pool:", 1)},
		"narrowed":  {law: lawNarrow, want: lawExposed},
		"no auth":   {law: strings.Replace(lawGuarded, "use: [staff], ", "", 1), want: "the route law has lost its auth"},
		"deleted":   {want: "team-law.yaml is no longer included"},
	} {
		t.Run(name, func(t *testing.T) {
			gateways := gatewaySet{}
			gateways.join(t, "a", clusterMain, lawGuarded)
			for _, step := range [][2]string{{"a", "b"}, {"b", "c"}} {
				f := gateways.join(t, step[1], clusterMain, c.law)
				delete(gateways, step[0])
				f.expectLoss(c.want)
				if f.HasLostGuards() != (c.want != "") {
					t.Errorf("the alert's condition is %v", f.HasLostGuards())
				}
			}
			must(t, gateways["c"].restart())
			gateways["c"].expectLoss(c.want)
			gateways["c"].editLaw(lawGuarded)
			gateways["c"].expectLoss("")
		})
	}
}

func TestGatewayThatJoinsLateStillGetsTheCopy(t *testing.T) {
	gateways := gatewaySet{}
	old := gateways.join(t, "old", clusterMain, lawGuarded)
	old.sharing.began = old.sharing.began.Add(-time.Minute)
	late := gatewaySet{}.join(t, "late", clusterMain, lawNarrow)
	late.expectLoss("")
	gateways["late"] = late
	late.peer.cluster = gateways
	gateways.join(t, "next", clusterMain, lawNarrow).expectLoss(lawExposed) // It must not rely on the gateway without a history.
	old.poll()
	late.poll()
	late.expectLoss(lawExposed)
	old.expectLoss("")
}

func TestRollingUpdateRemembersRetiredPools(t *testing.T) {
	main := strings.Replace(clusterMain, "pools: [", "pools: [{name: old, endpoints: [{address: '127.0.0.1:8'}]}, ", 1)
	gateways := gatewaySet{}
	gateways.join(t, "a", main, strings.Replace(lawGuarded, "app", "old", 1))
	gateways.join(t, "b", main, lawGuarded).confirm()
	delete(gateways, "a")
	last := gateways.join(t, "c", main, lawGuarded)
	last.expectLoss("")
	last.editLaw(strings.Replace(lawGuarded, "[{", "[{name: legacy, match: {hosts: [old.test]}, pool: old}, {", 1))
	last.expectLoss("where the route law used to protect it")
}

func TestOneReloadClearsAWarningOnAllGatewaysThatShowIt(t *testing.T) {
	gateways := gatewaySet{}
	gateways.join(t, "old", clusterMain, lawGuarded)
	first := gateways.join(t, "first", clusterMain, lawNarrow)
	second := gateways.join(t, "second", clusterMain, lawNarrow)
	other := gateways.join(t, "other", clusterMain, "")
	second.expectLoss(lawExposed)
	first.confirm()
	must(t, second.restart())
	second.expectLoss("")
	other.expectLoss("team-law.yaml is no longer included")
	delete(gateways, "other")
	gateways.join(t, "third", clusterMain, lawNarrow).expectLoss("")
}

func TestReloadDoesNotClearItsOwnWarningOnOtherGateways(t *testing.T) {
	gateways := gatewaySet{}
	first := gateways.join(t, "first", clusterMain, lawGuarded)
	second := gateways.join(t, "second", clusterMain, lawGuarded)
	for _, f := range gateways {
		f.editLaw(lawNarrow)
	}
	public := strings.Replace(lawNarrow, "use: [staff], ", "", 1)
	second.editLaw(public)
	must(t, os.WriteFile(first.path("team-law.yaml"), []byte(public), 0o600))
	first.confirm()
	second.expectLoss("the route law has lost its auth")
}

func TestPeersCopyThatCannotBeLoadedIsReported(t *testing.T) {
	t.Setenv("WAIT", "30s")
	gateways := gatewaySet{}
	gateways.join(t, "old", clusterMain, strings.Replace(lawGuarded, "pool:", "timeout: '${WAIT}', pool:", 1))
	must(t, os.Unsetenv("WAIT"))
	gateways.join(t, "same", clusterMain, lawGuarded).expectLoss("")
	delete(gateways, "same")
	first := gateways.join(t, "first", clusterMain, lawNarrow)
	delete(gateways, "old")
	second := gateways.join(t, "second", clusterMain, lawNarrow)
	must(t, first.restart())
	must(t, first.Start(t.Context()))
	for _, f := range gateways {
		f.expectLoss(copyProblem + ", because a variable")
	}
	second.confirm()
	for _, f := range gateways {
		f.expectLoss("")
	}
}

func TestReplacedCredentialsDoNotPreventTheComparison(t *testing.T) {
	const (
		admin  = "admin: {tokens: [{name: ops, role: admin, token: '${OLD_TOKEN}'}]}\n"
		header = "request: {set: [{name: Authorization, value: '${OLD_TOKEN}'}]}"
	)
	t.Setenv("OLD_TOKEN", strings.Repeat("0123456789", 4))
	users := filepath.Join(t.TempDir(), "users")
	must(t, os.WriteFile(users, []byte("ann:$2y$05$"+strings.Repeat("a", 53)+"\n"), 0o600))
	gateways := gatewaySet{}
	main := strings.Replace(clusterMain, "{auth: {require: [key]}", "{"+header+", auth: {require: [basic], basic: {file: "+users+"}}", 1)
	old := gateways.join(t, "old", main+admin, lawGuarded)
	must(t, os.Remove(users))
	must(t, os.Unsetenv("OLD_TOKEN"))
	gateways.join(t, "new", clusterMain, lawNarrow).expectLoss(lawExposed)
	old.save(clusterMain)
	must(t, old.restart())
	old.expectLoss("")
}

func TestClusterWithoutAKeyHandsOutNoFiles(t *testing.T) {
	gateways := gatewaySet{}
	open := gateways.join(t, "open", strings.Replace(clusterMain, clusterKey, "", 1), lawGuarded)
	if files, err := rpc.Call(t.Context(), &open.peer, copyMethod, "open", rpc.None{}); !errors.Is(err, rpc.ErrNoHandler) {
		t.Errorf("any program gets %s, %v", files, err)
	}
}

func TestStartThatFailsLeavesNoCopyWithoutAHistory(t *testing.T) {
	gateways := gatewaySet{}
	gateways.join(t, "old", clusterMain, lawGuarded)
	f := gateways.activate(t, "new", clusterMain, lawNarrow)
	must(t, f.restart())
	must(t, f.Start(t.Context()))
	f.expectLoss(lawExposed)
}

func TestRestartNeverRestoresAPeersFile(t *testing.T) {
	main := strings.Replace(clusterMain, "team-*.yaml", "'team-[l-m]*.yaml'", 1)
	gateways := gatewaySet{}
	gateways.join(t, "old", main, lawGuarded)
	f := gateways.join(t, "new", main, "")
	f.expectLoss("")
	must(t, os.WriteFile(f.path("team-m.yaml"), []byte(lastTeam), 0o600))
	must(t, f.restart())
	f.expect("rest")
	f.expectLoss("team-law.yaml is no longer included")
}

func TestPeerThatDoesNotSupplyItsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateways := gatewaySet{}
		for _, name := range []string{"a", "b", "c"} {
			gateways.join(t, name, clusterMain, lawGuarded)
		}
		working := gateways["c"].peer.handlers[copyMethod.Topic]
		for _, f := range gateways {
			f.peer.Handle(copyMethod.Topic, hang)
		}
		began := time.Now()
		f := gateways.join(t, "new", clusterMain, lawNarrow)
		if took := time.Since(began); took != roundTimeout {
			t.Errorf("the start took %v", took)
		}
		f.expectLoss("it could not be fetched")
		gateways["b"].peer.Handle(copyMethod.Topic, func(context.Context, []byte) ([]byte, error) { return []byte("[{"), nil })
		gateways["c"].peer.Handle(copyMethod.Topic, working)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		f.sharing.inheritLate(ctx)
		f.expectLoss(lawExposed)
		if got := f.Active().AccessWarnings(); len(got) != 1 {
			t.Errorf("the warnings are %q", got)
		}
	})
}

func hang(ctx context.Context, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestOnlyOlderGatewayNeverAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateways := gatewaySet{}
		gateways.join(t, "old", clusterMain, lawGuarded).peer.Handle(summaryMethod.Topic, hang)
		first := gateways.join(t, "first", clusterMain, lawNarrow)
		delete(gateways, "old")
		must(t, first.restart())
		must(t, first.Start(t.Context()))
		gateways.join(t, "second", clusterMain, lawNarrow)
		for _, f := range gateways {
			f.expectLoss("it could not be fetched")
		}
	})
}

func TestCrashedGatewayBesideOneThatAnswersIsNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateways := gatewaySet{}
		gateways.join(t, "well", clusterMain, lawGuarded)
		gateways.join(t, "crashed", clusterMain, lawGuarded).peer.Handle(summaryMethod.Topic, hang)
		gateways.join(t, "new", clusterMain, lawGuarded).expectLoss("")
	})
}

func TestConfirmationCoversVanishedRoutesOnAllGateways(t *testing.T) {
	main := strings.Replace(clusterMain, "team-*.yaml", "'team-[l-m]*.yaml'", 1)
	gateways := gatewaySet{}
	gateways.join(t, "old", main, lawGuarded)
	first := gateways.join(t, "first", main, "")
	second := gateways.join(t, "second", main, "")
	first.confirm()
	must(t, os.WriteFile(second.path("team-m.yaml"), []byte(lastTeam), 0o600))
	_, err := second.Reload(&api.Write{From: byWatcher})
	must(t, err)
}

func TestPeersCopyCannotReadSecretVariables(t *testing.T) {
	t.Setenv("DATABASE", "zebra")
	gateways := gatewaySet{}
	gateways.join(t, "old", clusterMain, strings.Replace(lawGuarded, "name: law", "name: '${DATABASE}'", 1))
	f := gateways.join(t, "new", clusterMain, lawNarrow)
	f.expectLoss(copyProblem)
	if got := f.Active().AccessWarnings().Error(); strings.Contains(got, "zebra") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestOddCopyOfAPeer(t *testing.T) {
	for _, reply := range []string{`null`, `[null]`, `[{}]`, `[1, "x"]`, `[{"main": "a.yaml", "text": "e30=", "matches": {"*": ["b"]}}]`} {
		gateways := gatewaySet{}
		old := gateways.join(t, "old", clusterMain, lawGuarded)
		old.peer.Handle(copyMethod.Topic, func(context.Context, []byte) ([]byte, error) { return []byte(reply), nil })
		f := gateways.join(t, "new", clusterMain, lawNarrow)
		f.expect("law rest")
		if got := f.Active().AccessWarnings().Error(); strings.Contains(got, copyProblem) == strings.Contains(reply, "null") {
			t.Errorf("%s: the warnings are %q", reply, got)
		}
	}
}

func TestReloadNamesTheGatewaysThatKeepAWarning(t *testing.T) {
	gateways := gatewaySet{}
	f := gateways.join(t, "first", clusterMain, lawGuarded)
	gateways.join(t, "older-release", clusterMain, lawGuarded).peer.handlers = nil
	gateways.activate(t, "starting", clusterMain, lawGuarded)
	f.editLaw(lawNarrow)
	done, err := f.reloadAndConfirm(new(api.Write))
	must(t, err)
	if got := done.Warnings.Error(); !strings.Contains(got, "gateways that did not answer (starting)") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestSharedConfirmationKeepsWhatAMaintenancePageHides(t *testing.T) {
	const (
		wiki = "{name: wiki, use: [staff], match: {path: '/wiki/*'}, pool: app}, "
		page = "{name: wiki, match: {path: '/wiki/*'}, respond: {status: 503}}, "
	)
	gateways := gatewaySet{}
	first := gateways.join(t, "first", clusterMain, strings.Replace(lawGuarded, "[{", "["+wiki+"{", 1))
	second := gateways.join(t, "second", clusterMain, strings.Replace(lawGuarded, "[{", "["+wiki+"{", 1))
	for _, f := range gateways {
		f.editLaw(strings.Replace(lawNarrow, "[{", "["+page+"{", 1))
	}
	first.confirm()
	second.expectLoss("")
	second.editLaw(lawNarrow)
	second.expectLoss("requests for the removed route wiki")
}

func TestReloadAtAGatewayWithoutTheWarningShowsAndClearsIt(t *testing.T) {
	gateways := gatewaySet{}
	first := gateways.join(t, "first", clusterMain, lawGuarded)
	second := gateways.join(t, "second", clusterMain, lawGuarded)
	first.editLaw(lawNarrow)
	first.confirm()
	second.editLaw(lawNarrow)
	second.expectLoss(lawExposed)
	done, err := first.reloadAndConfirm(new(api.Write))
	must(t, err)
	if got := done.Warnings.Error(); !strings.Contains(got, "on the gateway second, in team-law.yaml, "+lawExposed) {
		t.Errorf("the warnings are %q", got)
	}
	second.expectLoss("")
}

func TestRollbackToTheConfigurationOfALingeringGateway(t *testing.T) {
	for _, hasBackup := range []bool{false, true} {
		gateways := gatewaySet{}
		f := gateways.join(t, "lingering", clusterMain, lawNarrow)
		gateways.join(t, "updated", clusterMain, lawGuarded)
		if hasBackup {
			must(t, f.restart())
			must(t, f.Start(t.Context()))
		} else {
			f = gateways.join(t, "new", clusterMain, lawNarrow)
		}
		f.expectLoss(lawExposed)
	}
}

func TestLaterEditOfAnOlderGatewayIsNotInherited(t *testing.T) {
	gateways := gatewaySet{}
	older := gateways.join(t, "older", clusterMain, lawNarrow)
	f := gateways.join(t, "new", clusterMain, lawNarrow)
	older.editLaw(lawGuarded)
	f.poll()
	f.expectLoss("")
}

func TestGatewaysWithAnotherKeyCannotSupplyTheCopy(t *testing.T) {
	f := gatewaySet{}.activate(t, "new", clusterMain, lawNarrow)
	f.peer.seesForeign = true
	must(t, f.Start(t.Context()))
	f.expectLoss("it could not be fetched")
	f.confirm()
	f.poll()
	f.expectLoss("")
}

func TestLaggingGatewayDoesNotBringBackAConfirmedWarning(t *testing.T) {
	gateways := gatewaySet{}
	gateways.join(t, "lagging", clusterMain, lawGuarded)
	updated := []*fixture{gateways.join(t, "a", clusterMain, lawGuarded), gateways.join(t, "b", clusterMain, lawGuarded)}
	for _, f := range updated {
		f.editLaw(lawNarrow)
	}
	updated[0].confirm()
	for _, f := range updated {
		must(t, f.restart())
		must(t, f.Start(t.Context()))
		f.expectLoss("")
	}
	gateways.join(t, "new", clusterMain, lawNarrow).expectLoss("")
}

func TestOutdatedGatewayIsToldToCheckItsFiles(t *testing.T) {
	gateways := gatewaySet{}
	gateways.join(t, "current", clusterMain, lawNarrow).editLaw(lawGuarded)
	gateways.join(t, "outdated", clusterMain, lawNarrow).expectLoss("check that this gateway's files are current")
}

func TestProtectionThatTheOldReleaseGainsBesideTheNewOne(t *testing.T) {
	gateways := gatewaySet{}
	blue := gateways.join(t, "blue", clusterMain, lawNarrow)
	green := gateways.join(t, "green", clusterMain, strings.Replace(lawNarrow, "pool:", "timeout: 1m, pool:", 1))
	green.expectLoss("")
	blue.editLaw(lawGuarded)
	green.poll()
	green.expectLoss(lawExposed)
	green.confirm()
	green.poll()
	green.expectLoss("")
}

func TestSilentPeerThatRestartsStillSuppliesItsCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gateways := gatewaySet{}
		old := gateways.join(t, "old", clusterMain, lawGuarded)
		old.peer.Handle(summaryMethod.Topic, hang)
		first := gateways.join(t, "first", clusterMain, lawNarrow)
		second := gateways.join(t, "second", clusterMain, lawNarrow)
		must(t, old.restart())
		must(t, old.Start(t.Context()))
		old.expectLoss("")
		time.Sleep(time.Second)
		for _, f := range []*fixture{first, second} {
			f.poll()
			f.expectLoss(lawExposed)
			if got := f.Active().AccessWarnings(); len(got) != 1 {
				t.Errorf("the warnings are %q", got)
			}
		}
	})
}

func TestGatewayThatStartsFirstLearnsOfLossesFromALaterOne(t *testing.T) {
	gateways := gatewaySet{}
	kept := gateways.join(t, "kept", clusterMain, lawGuarded)
	kept.editLaw(lawNarrow)
	delete(gateways, "kept")
	empty := gateways.join(t, "empty", clusterMain, lawNarrow)
	empty.sharing.began = empty.sharing.began.Add(-time.Hour)
	gateways["kept"] = kept
	empty.poll()
	empty.expectLoss(lawExposed)
}
