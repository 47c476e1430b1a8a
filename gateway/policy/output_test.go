package policy

import (
	"fmt"
	"testing"

	"weir/gateway/request"
	"weir/gateway/request/modelapi"
)

// chargeChat charges a chat call with 10 tokens of input. Each limit is a part of a policy that counts tokens.
func chargeChat(t *testing.T, maxTokens int, limits ...string) (b *Bill, passed bool) {
	t.Helper()
	yaml := "pools: [{name: models, demo: {}}]\nroutes: [{name: all, pool: models, api: openai}]\npolicies:\n"
	for i, limit := range limits {
		yaml += fmt.Sprintf("  - {name: p%d, cost: request.tokens.total, settle: response.tokens.total, %s}\n", i, limit)
	}
	g := newRegistry(t, yaml)

	const path = "/v1/chat/completions"
	c := newCall("POST", path)
	r := c.request(g)
	r.ModelCall = modelapi.Named([]string{"openai"}).Find("POST", []byte(path))
	r.Body = new(request.Body)
	mustDo(t, r.Body.Document.Parse(fmt.Appendf(nil, `{"max_tokens":%16d}`, maxTokens)))
	estimate, err := r.ModelCall.Estimate(&r.Body.Document)
	mustDo(t, err)
	r.Body.Estimate = estimate

	b = new(Bill)
	return b, !b.Charge(g.current.Load().ForRoute("all"), r, c).Refuses()
}

const neverRenews = "algorithm: quota, window: never, "

func TestWhatAModelCallReserves(t *testing.T) {
	for _, c := range []struct {
		limit     string
		maxTokens int
		want      int64
	}{
		{"limit: 100000, window: 1m", 100, 110},
		{"limit: 100000, window: 1m", 128_000, 10 + maxReservedOutput},
		{"limit: 1010, window: 1m", 128_000, 10 + 500},
		{neverRenews + "limit: 1000000", 128_000, 128_010},
	} {
		b, passed := chargeChat(t, c.maxTokens, c.limit)
		expect(t, c.limit+": passed", passed, true)
		expect(t, c.limit+": reserved", b.uses[0].n, c.want)
	}
}

func TestAdvisedOutputFitsAllLimits(t *testing.T) {
	for _, c := range []struct {
		second string
		want   int64
	}{
		{neverRenews + "limit: 100000", 9000},
		{neverRenews + "limit: 6010", 6000},
		{neverRenews + "limit: 6010, mode: shadow", 9000},
		{"limit: 6010, window: 1m", 9000},
		{neverRenews + "limit: 10", 0},
	} {
		limits := []string{neverRenews + "limit: 9010", c.second}
		b, passed := chargeChat(t, 64_000, limits...)
		expect(t, c.second+": passed", passed, false)
		expect(t, c.second+": advice", b.Shortfall.MaxTokens, c.want)
		if c.want > 0 {
			_, passed = chargeChat(t, int(c.want), limits...)
			expect(t, c.second+": passed with the advice", passed, true)
		}
	}
}
