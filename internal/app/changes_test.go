package app

import (
	"fmt"
	"net/http"
	"testing"

	"weir/internal/admin/api"
)

// BenchmarkChange replaces one of 1,000 policies through the API, without a disk.
func BenchmarkChange(b *testing.B) {
	const policies = 1000
	client := &api.Client{Address: startApp(b, write(b, file("127.0.0.1:0", "localhost:0", hello))).admin.Address()}
	defer http.DefaultClient.CloseIdleConnections()
	n := 0
	put := func() {
		n++
		body := fmt.Sprintf(`{"limit": %d, "dimensions": ["ip"], "when": "host == 'h%d'"}`, n, n%policies)
		var update api.ItemUpdate
		update.Name = fmt.Sprint("p", n%policies)
		update.Body = []byte(body)
		if _, err := api.Policies.Put.Call(b.Context(), client, update); err != nil {
			b.Fatal(err)
		}
	}
	for range policies {
		put()
	}
	for b.Loop() {
		put()
	}
}
