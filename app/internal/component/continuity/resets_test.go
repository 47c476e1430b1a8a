package continuity

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"weir/config"
	"weir/gateway/quota"
)

func TestResetsAreShownForAnHourOrUntilTheyAreFixed(t *testing.T) {
	const (
		policyRenamed   = "policy monthly: counters are reset, because they are stored under the old name calls"
		customerRenamed = "the customer globex has an API key of the removed customer acme"
	)
	var r resets
	for i, step := range []struct {
		minute                   int
		policy, former, customer string
		want                     []string
	}{
		{minute: 0, policy: "calls", customer: "acme"},
		{minute: 100, policy: "monthly", customer: "acme", want: []string{policyRenamed}},
		{minute: 101, policy: "calls", customer: "acme"},
		{minute: 102, policy: "monthly", customer: "acme", want: []string{policyRenamed}},
		{minute: 130, policy: "monthly", customer: "globex", want: []string{policyRenamed, customerRenamed}},
		{minute: 131, policy: "monthly", former: "calls", customer: "globex", want: []string{customerRenamed}},
		{minute: 189, policy: "monthly", former: "calls", customer: "globex", want: []string{customerRenamed}},
		{minute: 190, policy: "monthly", former: "calls", customer: "globex"},
		{minute: 191, policy: "monthly", customer: "globex"},
		{minute: 300, policy: "calls", former: "monthly", customer: "acme", want: []string{"the customer acme"}},
		{minute: 400, policy: "monthly", customer: "acme", want: []string{"policy monthly: this is a former name of the policy calls"}},
		{minute: 401, policy: "calls", former: "monthly", customer: "globex", want: []string{customerRenamed}},
		{minute: 402, policy: "calls", former: "monthly", customer: "acme"},
		{minute: 500, policy: "monthly", former: "calls", customer: "acme"},
		{minute: 501, policy: "calls", customer: "acme", want: []string{"policy calls: this is a former name"}},
		{minute: 502, policy: "monthly", customer: "acme", want: []string{policyRenamed}},
	} {
		conf := &config.Config{Customers: []config.Customer{{Name: step.customer, Keys: []config.CustomerKey{{SHA256: "ab"}}}}}
		policies := []quota.Outline{{Name: step.policy, FormerNames: strings.Fields(step.former), Algorithm: "quota"}}
		now := time.Unix(0, 0).Add(time.Duration(step.minute) * time.Minute)
		next := r.after(version{conf: conf, outline: outline{Policies: policies, KeyOwners: conf.KeyOwners()}}, now)
		got := next.shown(now)
		if public, _ := json.Marshal(next.withoutKeys()); strings.Contains(string(public), `"ab"`) {
			t.Errorf("step %d: a cluster without a key gets %s", i, public)
		}
		saved, _ := json.Marshal(next) // Each step is a restart, or a new gateway.
		r = resets{}
		if err := json.Unmarshal(saved, &r); err != nil {
			t.Fatal(err)
		}
		if len(got) != len(step.want) {
			t.Fatalf("step %d: the warnings are %q", i, got)
		}
		for j, want := range step.want {
			if !strings.HasPrefix(got[j], want) {
				t.Errorf("step %d: got %q, want %q", i, got[j], want)
			}
		}
	}
}

func TestResetOfAPolicyThatIsYoungerThanAnotherReset(t *testing.T) {
	var r resets
	for _, periods := range [][]string{{"month"}, {"day"}, {"day", "month"}, {"day", "year"}} {
		v := version{conf: new(config.Config)}
		for i, period := range periods {
			v.Policies = append(v.Policies, quota.Outline{Name: string(rune('a' + i)), Period: period})
		}
		r = r.after(v, time.Time{})
	}
	if got := r.shown(time.Time{}); len(got) != 2 || !strings.HasPrefix(got[1], "policy b: counters are reset, because its window") {
		t.Errorf("the warnings are %q", got)
	}
}

func TestPolicyWithAShorterWindowIsNotRenamed(t *testing.T) {
	conf := &config.Config{Policies: []config.Policy{{Name: "a"}, {Name: "b"}}}
	r := resets{outline: outline{Policies: []quota.Outline{{Name: "a"}}}}
	swapped := version{conf: conf, outline: outline{Policies: []quota.Outline{{Name: "b"}}}}
	if got := r.after(swapped, time.Time{}).shown(time.Time{}); got != nil {
		t.Errorf("the warnings are %q", got)
	}
}
