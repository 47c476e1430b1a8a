package overlay

import (
	"encoding/json"
	"strings"
	"testing"
)

// edited returns a policy as the API shows it, with one text replaced.
func (n *node) edited(name, old, changed string) string {
	n.t.Helper()
	r, err := n.Get(Policy, name)
	equal(n.t, err, "<nil>")
	shown := viewAsObject(r.View)
	shown["source"], shown["durable"] = json.RawMessage(`"api"`), json.RawMessage(`true`)
	shown[derivedField] = compact(viewAsObject(n.DerivedBursts(r)))
	text := string(compact(shown))
	contains(n.t, text, old)
	return strings.Replace(text, old, changed, 1)
}

func (n *node) sendBack(name, old, changed string) {
	n.t.Helper()
	n.do(put(name, n.edited(name, old, changed)))
}

func TestPolicySentBackTwiceStillDerivesItsBurst(t *testing.T) {
	n := start(t, "")
	n.do(put("p", `{"limit": 100, "overrides": [{"when": "key == 'a'", "limit": 200}]}`))
	text := strings.Replace(n.edited("p", `"limit":100`, `"limit":5`), `"limit":200`, `"limit":7`, 1)
	n.do(put("p", text))
	n.do(put("p", text))
	equal(t, string(n.text(Policy.key("p"))), `{"limit":5,"overrides":[{"limit":7,"when":"key == 'a'"}]}`)
	n.do(put("copy", strings.Replace(text, `"name":"p"`, `"name":"copy"`, 1)))
	equal(t, policyNamed(n.Conf, "copy").Burst, "5")
}

func TestChildSentBackWithoutItsParentKeepsItsValues(t *testing.T) {
	n := start(t, "")
	n.do(put("parent", `{"limit": 100, "window": "1h"}`))
	n.do(put("child", `{"parent": "parent", "limit": 10}`))
	n.sendBack("child", `"parent":"parent"`, `"parent":""`)
	equal(t, policyNamed(n.Conf, "child").Window, "1h")
}

func TestPolicySentBackKeepsItsDerivedValuesDerived(t *testing.T) {
	n := start(t, "")
	n.do(put("derived", `{"limit": 100, "overrides": [{"when": "key == 'a'", "limit": 200}]}`))
	n.sendBack("derived", `"limit":100`, `"limit":5`)
	n.sendBack("derived", `"limit":200`, `"limit":7`)
	equal(t, string(n.text(Policy.key("derived"))), `{"limit":5,"overrides":[{"limit":7,"when":"key == 'a'"}]}`)

	n.do(put("written", `{"limit": 100, "burst": 100}`))
	n.sendBack("written", `"limit":100`, `"limit":5`)
	equal(t, policyNamed(n.Conf, "written").Burst, "100")

	n.do(put("changed", `{"limit": 100}`))
	n.sendBack("changed", `"burst":100`, `"burst":3`)
	equal(t, policyNamed(n.Conf, "changed").Burst, "3")
}

func TestPolicySentBackStillInherits(t *testing.T) {
	n := start(t, "")
	n.do(put("parent", `{"limit": 100, "window": "1h"}`))
	n.do(put("child", `{"parent": "parent", "limit": 10}`))
	n.sendBack("child", `"limit":10`, `"limit":20`)
	n.do(put("parent", `{"limit": 100, "window": "2h"}`))
	equal(t, policyNamed(n.Conf, "child").Window, "2h")
}

func TestOlderClientMayLeaveTheDerivedBurstsIn(t *testing.T) {
	n := start(t, "")
	n.do(put("p", `{"limit": 5, "burst": 100, "derived_bursts": {"": 100}}`))
	equal(t, policyNamed(n.Conf, "p").Burst, "100")
}
