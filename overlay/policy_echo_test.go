package overlay

import (
	"encoding/json"
	"strings"
	"testing"
)

// sendBack puts a policy as the API shows it, with one text replaced.
func (n *node) sendBack(name, old, changed string) {
	n.t.Helper()
	shown := viewAsObject(policyNamed(n.Conf, name).View())
	shown["source"], shown["durable"] = json.RawMessage(`"api"`), json.RawMessage(`true`)
	text := string(compact(shown))
	contains(n.t, text, old)
	n.do(put(name, strings.Replace(text, old, changed, 1)))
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
