package bandwidth

import (
	"fmt"
	"math"
	"testing"
	"time"

	"weir/internal/base/mono"
)

// The fleet's rates are tested in the simulation of gateway/pace, with the real pacers and real clients.

var small = Limits{Rate: 1000, Burst: 100}

func ms(n int) mono.Time { return mono.Time(n) * mono.Time(time.Millisecond) }

func newNode(l Limits) (*Node, *Rule) {
	n := new(Node)
	return n, n.Install(map[uint64]Limits{7: l}, 0)[7]
}

func deliver(t *testing.T, to *Node, frames [][]byte, now mono.Time) {
	t.Helper()
	for _, b := range frames {
		if err := to.Receive(b, now); err != nil {
			t.Fatal(err)
		}
	}
}

// tell gives n a report of one flow from another gateway.
func tell(t *testing.T, n *Node, from string, sequence uint32, u usage, now mono.Time) {
	t.Helper()
	u.span = Interval
	u.held = true
	deliver(t, n, encode(from, sequence, []section{{rule: 7, summary: summary{limits: small, used: 1}, flows: []usage{u}}}), now)
}

func TestFlowPaces(t *testing.T) {
	n, r := newNode(small)
	f := r.Hold(1, 0)
	if _, wait := f.Reserve(100, 0); wait != 0 {
		t.Errorf("the burst waits %v", wait)
	}
	first, wait := f.Reserve(500, 0)
	if wait != 500*time.Millisecond {
		t.Errorf("the first piece waits %v, want 500ms", wait)
	}
	second, wait := f.Reserve(250, 0)
	if wait != 750*time.Millisecond || f.waiting != 2 {
		t.Errorf("the second piece waits %v, want 750ms; %d pieces wait", wait, f.waiting)
	}
	f.Cancel(first, 0)
	if wait := f.Wait(second, 0); wait != 250*time.Millisecond {
		t.Errorf("after the first piece was cancelled the second waits %v, want 250ms", wait)
	}
	if used := f.measure(ms(125)); used != 225 {
		t.Errorf("%v bytes count as used, want the burst and half of the second piece", used)
	}
	n.Install(nil, ms(125))
	if wait := f.Wait(second, ms(125)); wait != 0 || f.waiting != 0 {
		t.Errorf("a piece of a removed rule waits %v; %d pieces wait", wait, f.waiting)
	}
}

func TestWaterFilling(t *testing.T) {
	f := func(want float64, others ...usage) {
		t.Helper()
		n, r := newNode(small)
		flow := r.Hold(0, 0)
		for i, u := range others {
			tell(t, n, fmt.Sprint(i), 1, u, 0)
		}
		if got := flow.fill(1000, 0); math.Abs(got-want) > 1e-6 {
			t.Errorf("beside %+v this gateway gets %v, want %v", others, got, want)
		}
		if got := flow.fill(1000, ms(1001)); got != 1000 {
			t.Errorf("beside silent gateways this one gets %v, want all", got)
		}
	}
	f(1000)
	f(500, usage{waiting: true})
	f(900, usage{rate: 100})
	f(500, usage{rate: 1000})
	f(450, usage{rate: 100}, usage{waiting: true})
	f(350, usage{rate: 300}, usage{rate: 400})
}

func TestLostAndReorderedReports(t *testing.T) {
	n, r := newNode(small)
	f := r.Hold(1, 0)
	tell(t, n, "b", math.MaxUint32, usage{key: 1, bytes: 100, rate: 1000}, 0)
	tell(t, n, "b", 1, usage{key: 1, bytes: 300}, ms(200))
	tell(t, n, "b", 0, usage{key: 1, bytes: 200}, ms(201))
	tell(t, n, "b", 1, usage{key: 1, bytes: 300}, ms(202))
	if f.charged != 300 {
		t.Errorf("%v bytes were charged, want 300", f.charged)
	}
	tell(t, n, "b", 0, usage{key: 1, bytes: 50, rate: 500}, ms(1300))
	if f.charged != 350 {
		t.Errorf("%v bytes were charged after the other gateway restarted, want 350", f.charged)
	}
}

func TestIdleRuleIsSilent(t *testing.T) {
	n, r := newNode(small)
	if frames := n.Step("a", ms(100)); frames != nil {
		t.Errorf("an unused rule sent %q", frames)
	}
	f := r.Hold(1, ms(100))
	f.Reserve(100, ms(100))
	sent := 0
	for at := 200; at < 12_000; at += 100 {
		sent += len(n.Step("a", ms(at)))
	}
	if sent < 1 || sent > 2+repeats {
		t.Errorf("one piece on an open connection caused %d frames", sent)
	}
	f.Release(ms(12_000))
	n.Step("a", ms(12_000))
	if len(r.flows) > 0 {
		t.Error("the idle flow is still tracked")
	}
}

func TestReportsAreBoundedAndCarriedForward(t *testing.T) {
	a, r := newNode(small)
	b, heard := newNode(small)
	const flows = 3 * flowsPerStep
	for key := range uint64(flows) {
		r.Hold(key, 0).Reserve(1000, 0)
	}
	for step := 1; step <= 3; step++ {
		deliver(t, b, a.Step("a", ms(100*step)), ms(100*step))
		if len(heard.flows) != step*flowsPerStep {
			t.Errorf("after step %d the other gateway knows %d flows, want %d", step, len(heard.flows), step*flowsPerStep)
		}
	}
}

func TestFloodOfKeysSharesOneFlow(t *testing.T) {
	n, r := newNode(small)
	for key := range uint64(maxFlows) {
		r.Hold(key+1, 0).Release(0)
	}
	if r.Hold(maxFlows+1, 0) != r.Hold(maxFlows+2, 0) {
		t.Error("keys that don't fit have flows of their own")
	}
	n.Step("a", ms(100))
	if len(r.flows) > maxFlows/2 {
		t.Errorf("%d flows are tracked after a step, although they owe nothing", len(r.flows))
	}
}

func TestStepsSkipIdleFlows(t *testing.T) {
	n, r := newNode(small)
	for key := range uint64(100) {
		f := r.Hold(key, 0)
		f.Reserve(100, 0)
		f.Release(0)
	}
	r.Hold(0, 0)
	at := 0
	stepUntil := func(end, awake, tracked int) {
		t.Helper()
		for at < end {
			at += 100
			n.Step("a", ms(at))
		}
		if len(r.awake) != awake || len(r.flows) != tracked {
			t.Errorf("at %d ms, %d of %d flows are awake, want %d of %d", at, len(r.awake), len(r.flows), awake, tracked)
		}
	}
	stepUntil(1500, 1, 100)
	if _, wait := r.Hold(1, ms(at)).Reserve(100, ms(at)); wait != 0 {
		t.Errorf("the burst of a flow that has slept waits %v", wait)
	}
	tell(t, n, "b", 1, usage{key: 2, bytes: 100, rate: 1000}, ms(at))
	stepUntil(1600, 3, 100)
	stepUntil(13_000, 2, 2)
}

func TestStepRightAfterALateOneIsSkipped(t *testing.T) {
	n, r := newNode(small)
	f := r.Hold(1, 0)
	n.Step("a", ms(199))
	f.Reserve(100, ms(199))
	if frames := n.Step("a", ms(200)); frames != nil {
		t.Errorf("a step of 1 ms reported %v bytes per second", r.own.used)
	}
}

func TestCap(t *testing.T) {
	_, r := newNode(Limits{Rate: 1000, Burst: 100, Total: 8000})
	if wait := r.Admit(1000, 0); wait != 0 {
		t.Errorf("100 ms of the cap wait %v", wait)
	}
	if wait := r.Admit(5000, 0); wait != 500*time.Millisecond {
		t.Errorf("500 ms more wait %v", wait)
	}
}

func TestStatusNamesGatewaysWithOtherSettings(t *testing.T) {
	a, r := newNode(small)
	same, _ := newNode(small)
	faster, fasterRule := newNode(Limits{Rate: 2000, Burst: 100})
	others := map[string]*Node{"same": same, "faster": faster, "local": new(Node)}
	r.Hold(1, 0).Reserve(1000, 0)
	fasterRule.Hold(2, 0).Reserve(1000, 0)
	for step := 1; step <= answerEvery; step++ {
		now := ms(100 * step)
		frames := a.Step("a", now)
		for name, n := range others {
			deliver(t, n, frames, now)
			deliver(t, a, n.Step(name, now), now)
		}
	}
	if s := r.Status(); fmt.Sprint(s.Unshared, s.Different, s.Gateways) != "[local] [faster] 2" {
		t.Errorf("got the status %+v", s)
	}
	a.Step("a", ms(2000))
	if s := r.Status(); s.Unshared != nil || s.Different != nil {
		t.Errorf("silent gateways are still in the status %+v", s)
	}
}

func TestNodeWithoutRulesNeedsNoSteps(t *testing.T) {
	for what, wake := range map[string]func(*Node){
		"a rule": func(n *Node) { n.Install(map[uint64]Limits{1: {}}, 0) },
		"another gateway's rule": func(n *Node) {
			s := section{rule: 1}
			s.used = 1
			n.ruleOf(&s)
		},
	} {
		var n Node
		needed := n.Idle()
		if needed == nil {
			t.Fatal("a node without rules needs steps")
		}
		wake(&n)
		select {
		case <-needed:
		default:
			t.Errorf("%s does not wake the node", what)
		}
		if n.Idle() != nil {
			t.Errorf("the node is idle after %s", what)
		}
	}
}
