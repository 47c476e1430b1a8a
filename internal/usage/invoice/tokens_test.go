package invoice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/internal/config"
	"weir/internal/usage"
	"weir/internal/usage/report"
	"weir/internal/usage/subscription"
)

const tokenConfig = `
listeners: [{name: web, address: ":8000"}]
pools: [{name: models, endpoints: [{address: "127.0.0.1:9000"}]}]
routes: [{name: models, pool: models, api: openai, auth: {require: [key]}}]
dimensions: [{name: model, from: "json:model"}]
usage: {by: [customer, model]}
prices:
  - {name: in, when: 'model != "new"', measure: input_tokens, currency: EUR, price: 2, per: 1000000,
     overrides: [{when: 'customer == "friend"', from: 2026-12-15, price: 0.25}]}
  - {name: cached, when: 'model == "large"', measure: cached_tokens, currency: EUR, price: 0.5, per: 1000000, unit: cache hits}
  - {name: out, when: 'model in ["small", "large"]', measure: output_tokens, currency: EUR, price: 8, per: 1000000}
plans:
  - {name: plain}
  - {name: gold, prices: [{name: out, measure: output_tokens, currency: EUR, price: 4, per: 1000000}]}
  - {name: bulk, prices: [{name: out, measure: output_tokens, currency: EUR, included: 100, price: 1}]}
  - {name: abroad, prices: [{name: out, measure: output_tokens, currency: USD, price: 1}]}
`

var tokenMonth = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

func parseTokenConfig(t *testing.T) *config.Config {
	t.Helper()
	conf, err := config.Parse("f", []byte(tokenConfig), func(string) (string, bool) { return "", false })
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func storedAsIs(_, value string) string { return value }

// callLedger is a ledger that can group by policy.
type callLedger struct{ ledger }

func (l callLedger) Query(ctx context.Context, q usage.Query) ([]usage.Sum, error) {
	if !slices.Contains(q.By, usage.ByPolicy) {
		return l.ledger.Query(ctx, q)
	}
	return slices.DeleteFunc(slices.Clone(l.ledger), func(s usage.Sum) bool {
		return s.Policy == "" || s.Start.Before(q.From) || !s.Start.Before(q.To)
	}), nil
}

// modelCall returns the rows of one of acme's calls.
func modelCall(plan, model string, prepaid bool, tokens usage.Tokens) (rows ledger) {
	payer := usage.NewPayer(map[string]string{"customer": "acme", "model": model}).WithPlan(usage.Plan{Name: plan})
	add := func(policy string, units int64) {
		key := usage.Key{Payer: payer, Route: "models", Policy: policy}
		rows = append(rows, usage.Sum{Key: key, Start: tokenMonth, Counts: usage.Counts{Requests: 1, Units: units}})
	}
	add("", 1)
	add("guard", 7)
	for kind, n := range tokens {
		add(usage.TokenKind(kind).Row(prepaid), n)
	}
	return rows
}

func TestTokensOnInvoices(t *testing.T) {
	conf := parseTokenConfig(t)
	statementOf := func(rows ledger) *Statement {
		schema := report.Schema{Zone: time.UTC, By: conf.InvoiceBy(), Stored: storedAsIs}
		q := usage.Query{From: tokenMonth, To: tokenMonth.AddDate(0, 1, 0)}
		s, err := MakeWithPlans(t.Context(), callLedger{rows}, conf.AllPrices(), &subscription.List{Pooled: true}, schema, q, q.To)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	used := usage.Tokens{1e6, 2e6, 3e6}
	uncounted := modelCall("plain", "small", false, used)[:1] // This has only the totals.
	for name, c := range map[string]struct {
		rows ledger
		want []string
	}{
		"cached tokens with a price": {
			modelCall("plain", "large", false, used),
			[]string{"in 1000000 tokens 2.00", "cached 2000000 cache hits 1.00", "out 3000000 tokens 24.00"},
		},
		"cached tokens without one": {
			modelCall("plain", "small", false, used),
			[]string{"in 3000000 tokens 6.00", "out 3000000 tokens 24.00"},
		},
		"a forgotten output price": {
			modelCall("plain", "medium", false, used),
			[]string{"in 3000000 tokens 6.00", "unpriced 1 map[output_tokens:3000000]"},
		},
		"a forgotten model": {
			modelCall("gold", "new", false, used),
			[]string{"gold: out 3000000 tokens 12.00", "unpriced 1 map[cached_tokens:2000000 input_tokens:1000000]"},
		},
		"calls from before the route had api": {
			slices.Concat(uncounted, uncounted, modelCall("plain", "small", false, used), modelCall("plain", "small", true, used)),
			[]string{"in 3000000 tokens 6.00", "out 3000000 tokens 24.00", "unpriced 2 map[]"},
		},
		"a prepaid call":        {modelCall("gold", "small", true, used), nil},
		"a call without tokens": {modelCall("gold", "new", false, usage.Tokens{}), nil},
	} {
		s := statementOf(c.rows)
		var got []string
		for _, in := range s.Invoices {
			for _, l := range in.Lines {
				got = append(got, fmt.Sprintf("%s %d %s %s", l.Name, l.Quantity, l.Unit, l.Amount))
			}
		}
		for _, u := range s.Unpriced {
			got = append(got, fmt.Sprintf("unpriced %d %v", u.Requests, u.Tokens))
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}

	s := statementOf(modelCall("plain", "large", false, used))
	page, _ := s.HTML()
	for want, text := range map[string][]byte{
		",cached_tokens,0.5,1000000,1.00,EUR,cache hits\n": s.Table().CSV(),
		"2000000   cache hits":                             s.TableWithTotals().Text(),
		"<small>cache hits</small>":                        page,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
}

func TestQuotes(t *testing.T) {
	quoter, err := NewQuoter(parseTokenConfig(t), storedAsIs)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		customer, plan, model string
		day                   int
		tokens                usage.Tokens
		want                  string
	}{
		{"acme", "", "small", 1, usage.Tokens{10, 100, 1000}, "8220"},
		{"acme", "plain", "large", 1, usage.Tokens{10, 101, 1000}, "8071"}, // 8070.5
		{"acme", "gold", "large", 1, usage.Tokens{10, 100, 1000}, "4070"},
		{"friend", "", "small", 14, usage.Tokens{100, 0, 1}, "208"},
		{"friend", "", "small", 15, usage.Tokens{100, 0, 1}, "33"},
		{"acme", "", "embedder", 1, usage.Tokens{10, 0, 0}, "20"},
		{"acme", "", "medium", 1, usage.Tokens{10, 0, 1}, "there is no price for its output_tokens"},
		{"acme", "gold", "new", 1, usage.Tokens{10, 0, 1}, "there is no price for its input_tokens"},
		{"acme", "bulk", "small", 1, usage.Tokens{10, 0, 1}, "the price of its output_tokens has tiers or an allowance"},
		{"acme", "abroad", "small", 1, usage.Tokens{10, 0, 1}, "its prices are in both EUR and USD"},
	} {
		payer := usage.NewPayer(map[string]string{"customer": c.customer, "model": c.model})
		quote, err := quoter.Quote(payer, c.plan, "models", c.tokens[usage.OutputTokens] > 0, tokenMonth.AddDate(0, 0, c.day-1))
		got := fmt.Sprint(err)
		if err == nil {
			amount, _ := quote.Amount(c.tokens)
			got = fmt.Sprint(amount)
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	if got := quoter.Currency("plain") + " " + quoter.Currency("abroad"); got != "EUR USD" {
		t.Errorf("the currencies are %s", got)
	}
}

func TestConcurrentQuotes(t *testing.T) {
	quoter, err := NewQuoter(parseTokenConfig(t), storedAsIs)
	if err != nil {
		t.Fatal(err)
	}
	payer := usage.NewPayer(map[string]string{"customer": "acme", "model": "small"})
	var callers sync.WaitGroup
	for range 8 {
		for plan, want := range map[string]int64{"": 10, "plain": 10, "gold": 6} {
			callers.Go(func() {
				quote, err := quoter.Quote(payer, plan, "models", true, tokenMonth)
				if got, _ := quote.Amount(usage.Tokens{1, 0, 1}); err != nil || got != want {
					t.Errorf("plan %q: got %d and %v, want %d", plan, got, err, want)
				}
			})
		}
	}
	callers.Wait()
}
