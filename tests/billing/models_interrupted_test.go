package billing

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/tests/harness"
)

const modelCustomerCount = 7

func modelKey(customer int) string { return fmt.Sprint("the-key-of-customer-number-", customer) }

func modelCustomers() string {
	text := "customers:\n"
	for i := range modelCustomerCount {
		text += fmt.Sprintf("  - {name: c%d, keys: [{sha256: \"%x\"}]}\n", i, sha256.Sum256([]byte(modelKey(i))))
	}
	return text
}

// No server counts as failing, so that every call reaches it. A price of 1 for a million is a millionth for each token.
const sellerConfig = `
node: {name: "@node", data_dir: "@dir/data"}
admin: {address: "@admin"}
telemetry: {access_log: {output: "@dir/access.log"}}
listeners: [{name: web, address: "@web"}]
shutdown_delay: 0s
shutdown_timeout: 2s
pools: [{name: models, endpoints: [{address: "%s"}], health: {passive: {consecutive_failures: 0, error_rate: 0%%}}, breaker: {failure_threshold: 0}}]
routes:
  - {name: impatient, match: {path: /impatient/*}, pool: models, api: [openai, anthropic, gemini, ollama], auth: {require: [key]},
     timeout: 5s, stream: {idle_timeout: 5s}}
  - {name: models, pool: models, api: [openai, anthropic, gemini, ollama], auth: {require: [key]}}
usage: {by: [customer], units: tokens}
prices:
  - {name: input, measure: input_tokens, currency: EUR, price: 2, per: 1000000}
  - {name: cached, measure: cached_tokens, currency: EUR, price: 1, per: 1000000}
  - {name: output, measure: output_tokens, currency: EUR, price: 8, per: 1000000}
policies:
  - {name: tokens, dimensions: [customer], algorithm: quota, limit: 100000000, window: never, scope: cluster,
     cost: request.tokens.total, settle: response.tokens.total}
  - {name: credit, dimensions: [customer], algorithm: quota, limit: 100000000, window: never, scope: cluster,
     cost: request.price, settle: response.price, prepaid: false}
`

// caller makes a call, and returns the answer.
type caller func(context.Context, *modelCall) (string, error)

func TestInterruptedCalls(t *testing.T) {
	t.Parallel()
	checkInterruptedCalls(t, callByHTTP)
}

func callByHTTP(ctx context.Context, c *modelCall) (string, error) {
	api := modelAPIs[c.API]
	path, key := api.path, c.Key
	if c.Stream {
		path = cmp.Or(api.streamPath, path)
	}
	if api.keyHeader == "Authorization" {
		key = "Bearer " + key
	}
	body := fmt.Sprintf(`{"stream": %t, "text": "%s"}`, c.Stream, strings.Repeat("word ", 10))
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, c.URL+path, strings.NewReader(body))
	req.Header = http.Header{api.keyHeader: {key}, "Content-Type": {"application/json"}, "X-Call": {strconv.Itoa(c.ID)}}
	return readModelAnswer(req)
}

func readModelAnswer(req *http.Request) (string, error) {
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(string(body))
	}
	return string(body), err
}

// planCalls returns each interruption at each stage of each API, plain and streamed. The seed picks their tokens and customers.
func planCalls(random *rand.Rand) (calls []*modelCall) {
	for _, api := range slices.Sorted(maps.Keys(modelAPIs)) {
		for _, stream := range []bool{false, true} {
			for _, by := range []interruption{undisturbed, clientLeaves, serverDies, serverErrs, weirTimesOut, weirStops} {
				stages := len((&modelCall{API: api, Stream: stream}).pieces())
				for stage := beforeHead; stage < stages; stage++ {
					c := newModelCall(len(calls), api, stream, by, stage)
					c.customer = random.IntN(modelCustomerCount)
					c.Key = modelKey(c.customer)
					c.tokens = tokenCount{input: 10 + random.IntN(900), output: 10 + random.IntN(900)}
					if api != "ollama" {
						c.tokens.cached = random.IntN(900)
					}
					calls = append(calls, c)
				}
			}
		}
	}
	return calls
}

func newModelCall(id int, api string, stream bool, by interruption, stage int) *modelCall {
	c := &modelCall{ID: id, API: api, Stream: stream, by: by, stage: stage}
	c.reached = make(chan struct{})
	c.resume = make(chan struct{})
	c.aborted = make(chan struct{})
	return c
}

// checkInterruptedCalls makes those calls at three gateways. Balances and invoices must then equal the server's ledger. SEED varies it.
func checkInterruptedCalls(t *testing.T, call caller) {
	seed, _ := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	t.Logf("SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	server := &ledgerServer{calls: planCalls(random), owed: map[int]tokenCount{}}
	config := fmt.Sprintf(sellerConfig, harness.Serve(t, server.ServeHTTP).Addr) + harness.PartnerCluster + modelCustomers()
	gateways := harness.StartFleetOf(t, nil, config, harness.Bin, harness.Bin, harness.Bin).Nodes

	var running, held sync.WaitGroup
	for _, i := range random.Perm(len(server.calls)) {
		c, w := server.calls[i], gateways[random.IntN(len(gateways))]
		if c.by == weirStops {
			w = gateways[0]
		}
		c.URL = w.URL("")
		if c.by == weirTimesOut {
			c.URL += "/impatient"
		}

		// A gateway looks a few times a second whether its clients are still there. Some responses come before that.
		lag := time.Duration(random.IntN(2)) * 700 * time.Millisecond
		group := &running
		if c.by == weirStops {
			group = &held
		}
		group.Go(func() { playCall(t, c, call, lag) })
		time.Sleep(5 * time.Millisecond)
	}
	running.Wait()
	gateways[0].Signal(syscall.SIGTERM)
	gateways[0].Wait(20 * time.Second)
	held.Wait()
	expectEveryStopIsLogged(t, gateways[0], server.calls)
	gateways[0] = gateways[0].Again()

	for _, w := range gateways {
		expectLedger(t, w, server)
	}
	if len(server.leaked) > 0 {
		t.Errorf("the server got the keys %q", server.leaked)
	}
}

// playCall makes a call, and leaves at its stage if the client is to.
func playCall(t *testing.T, c *modelCall, call caller, lag time.Duration) {
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	if c.by == clientLeaves {
		go func() {
			select {
			case <-c.reached:
				leave()
			case <-ctx.Done():
			}
		}()
	}
	answer, err := call(ctx, c)
	if c.by == undisturbed && (err != nil || !strings.Contains(answer, "Hi")) {
		t.Errorf("%+v: %q, %v", c, answer, err)
	}
	if c.by == clientLeaves {
		time.Sleep(lag)
		close(c.resume)
	}
	select {
	case <-c.reached:
	default:
		if c.by != undisturbed {
			t.Errorf("%+v has not reached its stage: %v", c, err)
		}
	}
}

func expectEveryStopIsLogged(t *testing.T, w *harness.Weir, calls []*modelCall) {
	t.Helper()
	want := 0
	for _, c := range calls {
		if c.by == weirStops {
			want++
		}
	}
	log := harness.ReadPage(t, w.Dir+"/access.log")
	if got := strings.Count(log, `"error":"gateway: shutdown_timeout`) + strings.Count(log, `"error":"gateway: the shutdown`); got != want {
		t.Errorf("the log blames the shutdown for %d requests, want %d", got, want)
	}
}

// expectLedger waits until a gateway's balances and invoices agree with the server.
func expectLedger(t *testing.T, w *harness.Weir, server *ledgerServer) {
	t.Helper()
	var got, want string
	defer func() {
		if got != want {
			t.Logf("weir has:\n%s\nthe server has:\n%s", got, want)
		}
	}()
	harness.Eventually(t, 30*time.Second, "weir agrees with the ledger", func() bool {
		got = describeAccounts(w)
		server.mu.Lock()
		defer server.mu.Unlock()
		want = "complete: true\n"
		for i := range modelCustomerCount {
			c := server.owed[i]
			want += fmt.Sprintf("c%d: %d tokens, %d credit, invoice %v\n", i, c.input+c.cached+c.output, 2*c.input+c.cached+8*c.output, c)
		}
		return got == want
	})
}

func describeAccounts(w *harness.Weir) string {
	var statement struct {
		Complete bool
		Invoices []struct {
			Payer map[string]string
			Lines []struct {
				Name     string
				Quantity int
			}
		}
	}
	w.DecodeAdmin("GET", "invoice", &statement)
	billed := map[string]int{}
	for _, invoice := range statement.Invoices {
		for _, line := range invoice.Lines {
			billed[invoice.Payer["customer"]+line.Name] += line.Quantity
		}
	}
	text := fmt.Sprintf("complete: %t\n", statement.Complete)
	for i := range modelCustomerCount {
		var customer struct {
			Left []struct {
				Policy           string
				Limit, Remaining int
			}
		}
		name := fmt.Sprint("c", i)
		w.DecodeAdmin("GET", "customers/"+name, &customer)
		spent := map[string]int{}
		for _, quota := range customer.Left {
			spent[quota.Policy] = quota.Limit - quota.Remaining
		}
		invoice := tokenCount{billed[name+"input"], billed[name+"cached"], billed[name+"output"]}
		text += fmt.Sprintf("%s: %d tokens, %d credit, invoice %v\n", name, spent["tokens"], spent["credit"], invoice)
	}
	return text
}

func TestGeminiKeyInTheQuery(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) })
	config := strings.Replace(harness.Base, `output: "off"`, `output: "@dir/access.log"`, 1) + modelRecipe(t) + "\n" + modelCustomers()
	w := harness.Start(t, config, map[string]string{"up": up.Addr})
	if _, got := harness.Fetch(t, "GET", w.URL("/v1beta/models?pageSize=5&key="+modelKey(0)), ""); got != "/v1beta/models?pageSize=5" {
		t.Errorf("got %s", got)
	}
	harness.Fetch(t, "GET", w.URL("/v1/files?key="+modelKey(0)), "")
	w.Stop()
	if log := harness.ReadPage(t, w.Dir+"/access.log"); strings.Count(log, "\n") != 2 || strings.Contains(log, modelKey(0)) {
		t.Errorf("the log has %s", log)
	}
}

// A server that ignores include_usage costs its customers a guess, not the estimate, and the operator hears of it.
func TestStreamWithoutUsage(t *testing.T) {
	t.Parallel()
	up := harness.Serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, piece := range modelAPIs["chat"].stream(tokenCount{})[:2] {
			io.WriteString(w, piece.text)
		}
	})
	w := harness.Start(t, tenantRecipe(t), map[string]string{"up": up.Addr})
	_, err := callByHTTP(t.Context(), &modelCall{API: "chat", Stream: true, URL: w.URL("")})
	harness.NoError(t, err)
	if spent := 1_000_000 - remainingFor(w, "anonymous", "/v1/messages"); spent != 10+2 {
		t.Errorf("the call cost %d tokens", spent)
	}
	w.AwaitStatus("the response reports no usage", true)
}

// With on_disconnect: cancel, the model is stopped. The customer pays for the prompt and the output so far, and not the estimate.
func TestLeavingStopsTheModel(t *testing.T) {
	t.Parallel()
	const prompt = 10 // The text of callByHTTP has 50 bytes.
	server := &ledgerServer{owed: map[int]tokenCount{}}
	var costs []int
	f := func(api string, stream bool, stage, cost int) {
		c := newModelCall(len(server.calls), api, stream, clientLeaves, stage)
		c.tokens = tokenCount{input: 100, output: 50}
		server.calls = append(server.calls, c)
		costs = append(costs, cost)
	}
	f("chat", false, beforeHead, prompt)
	f("chat", false, 1, prompt)
	f("chat", true, 2, prompt+2)
	f("chat", true, 3, 150)
	f("responses", true, 2, prompt+1)
	f("anthropic", true, 2, 100+1)
	f("gemini", true, 1, 100+25)
	f("ollama", true, 1, prompt+1)

	config := strings.Replace(tenantRecipe(t), "pool: models,", "pool: models, on_disconnect: cancel,", 1)
	w := harness.Start(t, config, map[string]string{"up": harness.Serve(t, server.ServeHTTP).Addr})
	spent := 0
	for i, c := range server.calls {
		c.URL = w.URL("")
		ctx, leave := context.WithCancel(t.Context())
		go callByHTTP(ctx, c)
		<-c.reached
		time.Sleep(200 * time.Millisecond) // The gateway reads what the server has sent.
		leave()
		select {
		case <-c.aborted:
		case <-time.After(harness.Patience(10 * time.Second)):
			t.Fatalf("%+v was not stopped", c)
		}
		spent += costs[i]
		harness.Eventually(t, 5*time.Second, fmt.Sprintf("%+v costs %d", c, costs[i]), func() bool {
			return remainingFor(w, "anonymous", "/v1/messages") == 1_000_000-spent
		})
	}
}
