package billing

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/internal/usage/invoice"
	"weir/tests/harness"
	"weir/tests/servers"
)

// pricedModel reports 100,000 tokens of input, of which 40,000 are cached, and 20,000 of output. The header Want changes that.
func pricedModel(w http.ResponseWriter, r *http.Request) {
	var asked struct{ Stream bool }
	json.NewDecoder(r.Body).Decode(&asked)
	const counts = `"usage":{"prompt_tokens":100000,"completion_tokens":20000,` +
		`"prompt_tokens_details":{"cached_tokens":40000,"cache_write_tokens":10000}}`
	w.Header().Set("Content-Type", "application/json")
	switch {
	case r.Header.Get("Want") == "error":
		w.WriteHeader(http.StatusBadRequest)
		io.WriteString(w, `{"error":{"message":"no"}}`)
	case r.Header.Get("Want") == "no usage", r.Method == http.MethodGet:
		io.WriteString(w, `{"choices":[]}`)
	case strings.Contains(r.URL.Path, ":"):
		io.WriteString(w, `{"usageMetadata":{"promptTokenCount":100000,"cachedContentTokenCount":40000,"candidatesTokenCount":20000}}`)
	case asked.Stream:
		w.Header().Set("Content-Type", "text/event-stream")
		io.WriteString(w, `data: {"choices":[{"delta":{"content":"Hi"},"finish_reason":"stop"}]}`+"\n\n")
		w.(http.Flusher).Flush()
		io.WriteString(w, `data: {"choices":[],`+counts+"}\n\ndata: [DONE]\n\n")
	default:
		io.WriteString(w, `{"choices":[],`+counts+"}")
	}
}

// startTokenPrices runs the manual's configuration, without what follows cut if that is not empty. edits are pairs of old and new text.
func startTokenPrices(t *testing.T, cut string, edits ...string) *harness.Weir {
	conf := harness.CodeBlocksOf(t, "../docs/token-prices.md", "yaml")[0]
	if cut != "" {
		conf, _, _ = strings.Cut(conf, cut)
	}
	conf = strings.NewReplacer(append(edits, "127.0.0.1:8000", "@web", "127.0.0.1:9000", "@up")...).Replace(conf)
	conf = strings.Replace(conf, "routes: [", "routes: [{name: own, match: {path: /usage}, usage: true, auth: {require: [key]}}, ", 1)
	const head = "node: {name: g, data_dir: data}\nadmin: {address: \"@admin\"}\ntelemetry: {access_log: {output: \"off\"}}\n"
	return harness.Start(t, head+conf, map[string]string{"up": harness.Serve(t, http.HandlerFunc(pricedModel)).Addr})
}

func callPricedModel(w *harness.Weir, t *testing.T, key, path, body string, status int, fields ...string) string {
	t.Helper()
	fields = append(fields, "Content-Type: application/json", "Authorization: Bearer "+key)
	resp, answer, err := harness.TryFetch(harness.PlainClient, "POST", w.URL(path), body, fields...)
	if err != nil || resp.StatusCode != status {
		t.Fatalf("%s %s: %v %v %s", path, body, err, resp, answer)
	}
	return answer
}

// awaitTokenLines waits until a customer's statement has these lines, apart from fees, followed by its unpriced tokens.
func awaitTokenLines(w *harness.Weir, t *testing.T, customer, want string) {
	t.Helper()
	got := ""
	defer func() { t.Logf("the statement of %s: %s", customer, got) }()
	harness.Eventually(t, time.Minute, want, func() bool {
		var s invoice.Statement
		w.DecodeAdmin("GET", "invoice?customer="+customer, &s)
		got = ""
		for _, in := range s.Invoices {
			for _, l := range in.Lines {
				if l.Measure != "days" {
					got += fmt.Sprintf("%s %d %s %s; ", l.Name, l.Quantity, l.Unit, l.Amount)
				}
			}
		}
		for _, u := range s.Unpriced {
			got += fmt.Sprintf("unpriced %v; ", u.Tokens)
		}
		return got == want
	})
}

func TestTokenPricesForInvoicesAndCredit(t *testing.T) {
	t.Parallel()
	const chat = "/v1/chat/completions"
	w := startTokenPrices(t, "")
	keys := map[string]string{}
	for customer, plan := range map[string]string{"acme": "prepaid", "globex": "monthly"} {
		w.Ctl(t, "customers create "+customer+" --plan "+plan, 0)
		key := w.Output(t, "api-keys create --customer "+customer)
		keys[customer] = key
		for _, model := range []string{"small", "large"} {
			callPricedModel(w, t, key, chat, `{"model":"`+model+`"}`, 200)
			callPricedModel(w, t, key, chat, `{"model":"`+model+`","stream":true}`, 200)
		}
		callPricedModel(w, t, key, "/v1beta/models/large:generateContent", `{"model":"small"}`, 200)
		callPricedModel(w, t, key, chat, `{"model":"large"}`, 400, "Want: error")
		if resp, _, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/v1/models"), "", "Authorization: Bearer "+key); err != nil || resp.StatusCode != 200 {
			t.Fatal(resp, err)
		}
	}

	// A call costs 0.02 + 0.016 EUR with small, and 0.18 + 0.012 + 0.30 EUR with large.
	const billed = "small-input 200000 tokens 0.04; small-output 40000 tokens 0.03; " +
		"large-input 180000 tokens 0.54; large-cached 120000 tokens 0.04; large-output 60000 tokens 0.90; "
	awaitTokenLines(w, t, "globex", billed)
	awaitBalance(w, t, 5_000_000, 5_000_000-2*36_000-3*492_000)
	awaitTokenLines(w, t, "acme", "")
	w.Ctl(t, "customers set acme --limit credit=+20000000", 0, "(20.00 EUR)")
	w.Ctl(t, "customers show acme", 0, "23452000 (23.452 EUR)")
	w.Ctl(t, "usage --by policy --where customer=acme --csv", 0, "prepaid:input,6,0,300000,", "prepaid:cached,5,0,200000,")
	w.Ctl(t, "usage --by total --where customer=acme --csv", 0, "\n7,0,6,")
	_, own, err := harness.TryFetch(harness.PlainClient, "GET", w.URL("/usage?by=model,policy"), "", "Authorization: Bearer "+keys["acme"])
	for _, want := range []string{
		`"model":"large","policy":"prepaid:output","requests":3,"refused":0,"units":60000,`,
		`"remaining":23452000,"reset_after_ms":-2,"currency":"EUR"`,
	} {
		if !strings.Contains(own, want) {
			t.Errorf("acme's own usage lacks %s: %s %v", want, own, err)
		}
	}

	// A model that is not listed has the highest prices.
	callPricedModel(w, t, keys["acme"], chat, `{"model":"new"}`, 200)
	w.Ctl(t, "customers create initech --plan monthly", 0)
	callPricedModel(w, t, w.Output(t, "api-keys create --customer initech"), chat, `{"model":"new"}`, 200)
	awaitTokenLines(w, t, "initech", "large-input 100000 tokens 0.30; large-output 20000 tokens 0.30; ")
	w.Ctl(t, "customers show acme", 0, "22852000 (22.852 EUR)")

	// Only the calls after a change of plan are invoiced.
	w.Ctl(t, "customers set acme --plan monthly", 0)
	callPricedModel(w, t, keys["acme"], chat, `{"model":"small"}`, 200)
	const afterChange = "small-input 100000 tokens 0.02; small-output 20000 tokens 0.02; "
	awaitTokenLines(w, t, "acme", afterChange)
	w.Ctl(t, "invoice close --early --month "+time.Now().UTC().Format("2006-01"), 0)
	awaitTokenLines(w, t, "acme", afterChange)
}

func TestModelWithoutAPrice(t *testing.T) {
	t.Parallel()
	const chat = "/v1/chat/completions"
	const onlyLarge = ` when: 'model == "large"',`
	w := startTokenPrices(t, "", "large-input,", "large-input,"+onlyLarge, "large-output,", "large-output,"+onlyLarge)
	w.Ctl(t, "customers create acme --plan prepaid", 0)
	body := callPricedModel(w, t, w.Output(t, "api-keys create --customer acme"), chat, `{"model":"new"}`, 403)
	if !strings.Contains(body, "no price for its input_tokens") {
		t.Errorf("the refusal says %s", body)
	}
	w.Ctl(t, "customers create globex --plan monthly", 0)
	callPricedModel(w, t, w.Output(t, "api-keys create --customer globex"), chat, `{"model":"new"}`, 200)
	awaitTokenLines(w, t, "globex", "unpriced map[cached_tokens:40000 input_tokens:60000 output_tokens:20000]; ")
	w.Ctl(t, "invoice", 0, "output_tokens=20000")
}

func TestCreditThatIsUsedUp(t *testing.T) {
	t.Parallel()
	const chat = "/v1/chat/completions"
	w := startTokenPrices(t, "", "limit: 5000000", "limit: 400000", "price: 0.2,", "price: 0,", "price: 0.8,", "price: 0,")
	w.Ctl(t, "customers create acme --plan prepaid", 0)
	key := w.Output(t, "api-keys create --customer acme")
	callPricedModel(w, t, key, chat, `{"model":"large","max_tokens":10}`, 200)
	awaitBalance(w, t, 400_000, 0)

	body := callPricedModel(w, t, key, chat, `{"model":"large","max_tokens":100000}`, 402)
	for _, want := range []string{
		"allows 0.40 EUR in total; this request costs an estimated 1.5",
		` EUR, with 0.00 EUR left"`,
		`"remaining":0,"currency":"EUR"`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("the refusal lacks %s: %s", want, body)
		}
	}
	callPricedModel(w, t, key, chat, `{"model":"small"}`, 200) // This model is free.
}

func TestScaledPriceHasNoCurrency(t *testing.T) {
	t.Parallel()
	w := startTokenPrices(t, "", "request.price", "request.price / 10000", "response.price", "response.price / 10000")
	w.Ctl(t, "customers create acme --plan prepaid", 0)
	if shown := w.Output(t, "customers show acme"); !strings.Contains(shown, "5000000") || strings.Contains(shown, "EUR)") {
		t.Errorf("the balance is not in plain units:\n%s", shown)
	}
}

func TestTokensAreRecordedWithoutAPolicy(t *testing.T) {
	t.Parallel()
	const chat = "/v1/chat/completions"
	w := startTokenPrices(t, "policies:")
	w.Ctl(t, "customers create acme", 0)
	key := w.Output(t, "api-keys create --customer acme")
	callPricedModel(w, t, key, chat, `{"model":"small","stream":true}`, 200)
	awaitTokenLines(w, t, "acme", "small-input 100000 tokens 0.02; small-output 20000 tokens 0.02; ")

	callPricedModel(w, t, key, chat, `{"model":"small","max_tokens":30000}`, 200, "Want: no usage")
	harness.Eventually(t, time.Minute, "the estimate is recorded", func() bool {
		return strings.Contains(w.Output(t, "usage --by policy --csv"), "tokens:output,2,0,50000,")
	})
	w.AwaitStatus("estimated tokens were recorded for 1 of the recent requests on route models", true)
}

func TestTokensInPostgres(t *testing.T) {
	t.Parallel()
	pg := servers.StartPostgres(t)
	w := startTokenPrices(t, "", "usage: {", fmt.Sprintf("usage: {postgres: %q, ", servers.DSN(pg.Addr)))
	w.Ctl(t, "customers create acme --plan monthly", 0)
	callPricedModel(w, t, w.Output(t, "api-keys create --customer acme"), "/v1/chat/completions", `{"model":"large"}`, 200)
	awaitTokenLines(w, t, "acme", "large-input 60000 tokens 0.18; large-cached 40000 tokens 0.01; large-output 20000 tokens 0.30; ")
	w.Ctl(t, "usage --by total --csv", 0, "\n1,0,1,")
}

// After a rollback, the last release reports and bills usage with tokens.
func TestLastReleaseReadsUsageWithTokens(t *testing.T) {
	need.Long(t)
	t.Parallel()
	released := servers.LastRelease(t)
	w := startTokenPrices(t, "policies:")
	w.Ctl(t, "customers create acme", 0)
	callPricedModel(w, t, w.Output(t, "api-keys create --customer acme"), "/v1/chat/completions", `{"model":"small"}`, 200)
	w.Stop()

	w.WriteConfig(creditConfig + "prices: [{name: calls, currency: EUR, price: 1}]\n")
	w = w.AgainAs(released)
	w.Ctl(t, "usage --by total --csv", 0, "\n1,0,1,")
	w.Ctl(t, "usage --by policy --csv", 0, "tokens:output,1,0,20000,")
	awaitTokenLines(w, t, "acme", "calls 1  1.00; ")
}

func TestPriceOfCacheWrites(t *testing.T) {
	t.Parallel()
	const price = "prices:\n  - {name: writes, when: 'model == \"large\"', measure: cache_write_tokens, currency: EUR, price: 4, per: 1000000}\n"
	w := startTokenPrices(t, "", "prices:\n", price)
	for customer, plan := range map[string]string{"acme": "prepaid", "globex": "monthly"} {
		w.Ctl(t, "customers create "+customer+" --plan "+plan, 0)
		key := w.Output(t, "api-keys create --customer "+customer)
		callPricedModel(w, t, key, "/v1/chat/completions", `{"model":"small"}`, 200)
		callPricedModel(w, t, key, "/v1/chat/completions", `{"model":"large"}`, 200)
	}
	awaitTokenLines(w, t, "globex", "writes 10000 tokens 0.04; small-input 100000 tokens 0.02; small-output 20000 tokens 0.02; "+
		"large-input 50000 tokens 0.15; large-cached 40000 tokens 0.01; large-output 20000 tokens 0.30; ")
	awaitBalance(w, t, 5_000_000, 5_000_000-36_000-502_000)
}

func TestPrepaidMoneyReservesTheWholeOutput(t *testing.T) {
	t.Parallel()
	const chat, call = "/v1/chat/completions", `{"model":"large","max_tokens":%d}`
	for name, prepaid := range map[string]string{"prepaid": "prepaid: true", "top-up": "prepaid: false"} {
		w := startTokenPrices(t, "", "window: never", "window: year", "prepaid: true", prepaid)
		w.Ctl(t, "customers create acme --plan prepaid", 0)
		key := w.Output(t, "api-keys create --customer acme")
		if name == "top-up" {
			callPricedModel(w, t, key, chat, fmt.Sprintf(call, 999_999), 200)
			w.Ctl(t, "customers set acme --limit credit=+1000", 0)
		}
		fits := harness.Number(callPricedModel(w, t, key, chat, fmt.Sprintf(call, 999_999), 402), `would fit with max_tokens of at most (\d+)`)
		callPricedModel(w, t, key, chat, fmt.Sprintf(call, fits+1), 402)
		callPricedModel(w, t, key, chat, fmt.Sprintf(call, fits), 200)
	}
}
