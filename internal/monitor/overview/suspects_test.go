package overview

import (
	"fmt"
	"testing"

	"weir/gateway/policy"
)

func TestStatusNamesSuspects(t *testing.T) {
	suspect := func(address, limit string, refused float64) policy.Activity {
		return policy.Activity{Key: address, Policy: limit, WrongCredentials: true, Mode: "enforce", Limit: 30, PerSecond: 0.5,
			Rate1m: policy.Rates{Allowed: 0.5, Refused: refused}}
	}
	problems := func(all ...policy.Activity) (texts []string) {
		f := facts{now: noon, keys: judgeKeys(all, nil, noon)}
		f.judgeLimits()
		f.judgeSuspects()
		for _, p := range f.found {
			if !p.Routine {
				t.Errorf("%q needs attention", p.Text)
			}
			texts = append(texts, p.Text+"|"+p.Why+"|"+p.Href)
		}
		return texts
	}
	const cause = "The client is guessing credentials, or its API key, token or password is misconfigured."
	expect(t, "[]", problems(suspect("192.0.2.9", "auth.failures", 0)))
	expect(t, "[#0123456789ab is sending invalid credentials: 2/s limited|"+cause+"|#/limits]",
		problems(suspect("#0123456789ab", "auth.failures", 2)))

	flood := []policy.Activity{suspect("192.0.2.1", "auth.failures", 1), suspect("192.0.2.1", "auth.guesses", 19)}
	for i := 2; i < 7; i++ {
		flood = append(flood, suspect(fmt.Sprint("192.0.2.", i), "auth.failures", 3))
	}
	expect(t, "[192.0.2.1 is sending invalid credentials: 20/s limited|"+cause+" Block all its requests with weir block ip=192.0.2.1."+
		" 5 more addresses are doing so, including 192.0.2.2, 192.0.2.3, 192.0.2.4.|#/limits]", problems(flood...))
}
