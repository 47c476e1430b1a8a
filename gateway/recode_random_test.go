package gateway

import (
	"bytes"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

// TestRecodeRandom: whatever pieces an answer comes in and whatever is done to it, clients decode what the endpoint sent.
func TestRecodeRandom(t *testing.T) {
	type answer struct {
		pieces [][]byte
		flush  []bool
		sized  bool
	}
	var now atomic.Pointer[answer]
	up := endpoint(t, "http1", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		total, next := 0, now.Load()
		for _, p := range next.pieces {
			total += len(p)
		}
		if next.sized {
			w.Header().Set("Content-Length", strconv.Itoa(total))
		}
		for i, p := range next.pieces {
			w.Write(p) //nolint:errcheck // the client reads all
			if next.flush[i] {
				w.(http.Flusher).Flush()
			}
		}
	})
	g := newGateway(t, poolYAML("", up)+"routes: [{name: all, pool: api, compress: {enabled: true, min_size: 1}}]\n")
	at := "http://" + front(t, g)
	var pairs []pair
	for _, edge := range []string{"http1", "h2c"} {
		tr := &http.Transport{Protocols: protocols(edge), DisableCompression: true}
		defer tr.CloseIdleConnections()
		pairs = append(pairs, pair{&http.Client{Transport: tr}, at})
	}
	rapid.Check(t, func(rt *rapid.T) {
		next := answer{sized: rapid.Bool().Draw(rt, "sized")}
		var want []byte
		for range rapid.IntRange(0, 5).Draw(rt, "pieces") {
			p := bytes.Repeat(rapid.SliceOfN(rapid.Byte(), 1, 50).Draw(rt, "piece"), rapid.IntRange(1, 2000).Draw(rt, "times"))
			next.pieces, next.flush = append(next.pieces, p), append(next.flush, rapid.Bool().Draw(rt, "flush"))
			want = append(want, p...)
		}
		now.Store(&next)
		coding := rapid.SampledFrom([]string{"zstd", "br", "gzip", "identity"}).Draw(rt, "coding")
		resp, got := rapid.SampledFrom(pairs).Draw(rt, "edge").ask(t, sent{method: "GET", path: "/", fields: []string{"Accept-Encoding: " + coding}})
		if plain(t, resp, got) != string(want) {
			rt.Fatalf("%d bytes came as %d of %v", len(want), len(got), resp.Header)
		}
	})
	nothingHeld(t, g)
}
