package billing

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/base/need"
	"weir/tests/harness"
	"weir/tests/tutorial"
)

func copyShop(t *testing.T, dir string) {
	need.Program(t, "python3")
	harness.NoError(t, os.CopyFS(dir, os.DirFS("../examples/shop")))
}

func TestTutorialTakePayments(t *testing.T) {
	t.Parallel()
	page := harness.ReadPage(t, "../docs/tutorials/take-payments.md")
	term := harness.IsolatedTerminal(t)
	copyShop(t, term.Dir)
	build := exec.Command("go", "build", "-C", "servers/testdata/stripe-mock", "-o", term.Dir, "github.com/stripe/stripe-mock")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build stripe-mock: %v\n%s", err, out)
	}
	harness.NoError(t, os.WriteFile(filepath.Join(term.Dir, "config.yaml"), []byte(harness.CodeBlocks(page, "yaml")), 0o600))
	if soon := time.Now().UTC().Add(time.Minute); soon.Month() != time.Now().UTC().Month() {
		time.Sleep(time.Minute) // The tutorial closes the month in which it began.
	}
	defer term.Run("test ! -e pids || { kill -9 $(cat pids); tail *.log; false; }", 0)
	follow := tutorial.Session(t, func(script string) { term.Run(script, 0) })
	follow(tutorial.Step{Command: "PATH=$PWD:$PATH"})
	for _, step := range tutorial.Steps(t, page) {
		follow(step)
	}
	term.Run("until grep -q msg=stopped weir.log; do sleep 0.1; done", 0)
}

// forgetfulStripe keeps invoices and their items, but no idempotency keys. It loses the response to every write.
type forgetfulStripe struct {
	mu      sync.Mutex
	objects map[string][]map[string]any // The keys are paths.
	writes  harness.LockedBuffer
}

func (s *forgetfulStripe) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := r.URL.Path
	if r.Method == http.MethodGet {
		page := map[string]any{"data": []any{map[string]any{"id": "unrelated"}}, "has_more": len(s.objects[path]) > 0}
		if r.FormValue("starting_after") == "unrelated" {
			page = map[string]any{"data": s.objects[path], "has_more": false}
		}
		json.NewEncoder(w).Encode(page)
		return
	}
	fmt.Fprintf(&s.writes, "%s(%s) ", path, r.FormValue("amount"))
	if strings.HasSuffix(path, "/finalize") {
		s.objects["/v1/invoices"][0]["status"] = "open"
	} else {
		metadata := map[string]string{"weir_invoice": r.FormValue("metadata[weir_invoice]")}
		s.objects[path] = append(s.objects[path], map[string]any{"id": "1", "status": "draft", "metadata": metadata})
	}
	w.WriteHeader(http.StatusBadGateway)
}

func TestShopBillsOnce(t *testing.T) {
	t.Parallel()
	term := harness.Terminal{T: t, Dir: t.TempDir()}
	copyShop(t, term.Dir)
	stripe := &forgetfulStripe{objects: map[string][]map[string]any{}}
	address := harness.FreeAddr(t)
	_, port, _ := net.SplitHostPort(address)
	secret := []byte("the secret of the events")
	term.Start(fmt.Sprintf("env SHOP_PORT=%s EVENTS_SECRET=%s STRIPE_URL=http://%s GATEWAY_URL=http://%[3]s "+
		"SHOP_TOKEN=a GATEWAY_TOKEN=b STRIPE_KEY=c STRIPE_WEBHOOK_SECRET=d python3 shop.py >&2",
		port, base64.StdEncoding.EncodeToString(secret), harness.Serve(t, stripe.ServeHTTP).Addr), "listening")

	const body = `{"type": "weir.invoice.closed", "data": {"number": "2026-000001", "month": "2026-11", "currency": "EUR",
		"total": "19.99", "due": "2026-12-31", "details": {"stripe_customer": "cus_1"}}}`
	deliver := func(path string, key []byte, at time.Time, want int) {
		t.Helper()
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "id.%d.%s", at.Unix(), body)
		resp, text := harness.Fetch(t, "POST", "http://"+address+path, body, "Webhook-Id: id", fmt.Sprint("Webhook-Timestamp: ", at.Unix()),
			"Webhook-Signature: v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		if resp.StatusCode != want {
			t.Fatalf("%s: status %d, want %d: %s", path, resp.StatusCode, want, text)
		}
	}
	for _, path := range []string{"/weir", "/stripe", "/signup", "/checkout", "/upgrade"} {
		deliver(path, []byte("another secret"), time.Now(), 401)
	}
	deliver("/weir", secret, time.Now().Add(-time.Hour), 401)
	for _, want := range []int{503, 503, 503, 200, 200} {
		deliver("/weir", secret, time.Now(), want)
	}
	const want = "/v1/invoices() /v1/invoiceitems(1999) /v1/invoices/1/finalize() "
	if got := stripe.writes.String(); got != want {
		t.Errorf("Stripe got %s, want %s", got, want)
	}
}
