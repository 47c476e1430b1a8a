package customers

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/internal/admin/api"
	"weir/internal/customer"
	"weir/internal/telemetry/event"
)

const importKeys = "POST " + keysPath + "/import"

func importedKey(i int) string { return fmt.Sprintf("imported-key-%08d", i) }

// table returns a key table with n keys of one customer.
func table(owner string, n int) string {
	var text strings.Builder
	text.WriteString("customer,key\n")
	for i := range n {
		fmt.Fprintf(&text, "%s,%s\n", owner, importedKey(i))
	}
	return text.String()
}

// interrupt makes a request whose caller leaves after the first commit, and returns the body of its 503.
func (f *fixture) interrupt(line, body string) string {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	f.onEmit = cancel
	method, target, _ := strings.Cut(line, " ")
	w := httptest.NewRecorder()
	f.mux.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, target, strings.NewReader(body)))
	if w.Code != 503 {
		f.t.Fatalf("%s: status %d: %s", line, w.Code, w.Body)
	}
	return w.Body.String()
}

func (f *fixture) expectImport(query, table string, keys, customers, known int) api.ImportedKeys {
	f.t.Helper()
	got := call[api.ImportedKeys](f, importKeys+query, table, 200)
	if got.Keys != keys || got.Customers != customers || got.Known != known {
		f.t.Errorf("%+v, want %d keys, %d customers and %d known keys", got, keys, customers, known)
	}
	return got
}

func TestImport(t *testing.T) {
	const rows = "customer,plan,key\nacme,pro,first\nbeta,pro,second\nbeta,,second\ngamma,,third\n"
	f := withAcme(t)
	f.expectImport("?plan=free&dry_run=true", rows, 3, 2, 0)
	f.expectKey("first", 0, customer.Unknown)

	done := f.expectImport("?plan=free", rows, 3, 2, 0)
	expectWarning(t, done.Warnings, "easy to guess (shorter than 16 characters): 3 keys")
	expectWarning(t, done.Warnings, "keep their plans, although the table lists different ones: acme")
	f.expectKey("first", 0, customer.Valid)
	for name, plan := range map[string]string{"acme": "free", "beta": "pro", "gamma": "free"} {
		if got := f.directory.Customer(name).Plan; got != plan {
			t.Errorf("%s has the plan %s, want %s", name, got, plan)
		}
	}
	f.expectEvents(event.KeysImported)

	// A repetition revives neither a key nor a customer.
	f.send(deleteAcme, "", 200)
	f.expectImport("?plan=free", rows, 0, 0, 3)
	if f.directory.Customer("acme") != nil {
		t.Error("the deleted customer is back")
	}

	// A new key does, and the import says so.
	expectWarning(t, f.expectImport("?plan=free", "customer,key\nacme,a-new-key-of-acme-0123456789\n", 1, 1, 0).Warnings, "deleted customers, so those customers' other credentials also work again: acme")
}

func TestOneBadRowRefusesTheWholeTable(t *testing.T) {
	f := withAcme(t)
	for row, message := range map[string]string{
		"beta,free,other":      "line 2 already puts the customer",
		"acme,,good":           "line 2 lists the same key",
		"acme,," + fileKey:     `belongs to the customer "listed"`,
		"gamma,gold,other":     "no plan",
		"gamma,,other":         "specify its plan",
		`acme,,"never closed,`: "body:3",
	} {
		f.refuses(importKeys, "customer,plan,key\nbeta,pro,good\n"+row+"\n", 422, message)
	}
	f.refuses(importKeys+"?plan=gold", table("acme", 1), 422, "no plan")
}

func TestImportThatFailsHalfWayCanBeRepeated(t *testing.T) {
	f := withAcme(t)
	rows := table("acme", rowsAtOnce+1)
	if body := f.interrupt(importKeys, rows); !strings.Contains(body, "10000 rows were imported before the error") {
		t.Errorf("the response is %s", body)
	}
	f.expectKey(importedKey(0), 0, customer.Valid)
	f.expectKey(importedKey(rowsAtOnce), 0, customer.Unknown)
	f.expectImport("", rows, 1, 0, rowsAtOnce)
	f.expectKey(importedKey(rowsAtOnce), 0, customer.Valid)
}
