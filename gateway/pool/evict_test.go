package pool

import (
	"slices"
	"testing"

	"weir/tls"
)

func TestEvictable(t *testing.T) {
	var single, browser, proxy, elsewhere tls.Conn
	origins := slices.Repeat([]any{&proxy}, maxEvictedStreams+1)
	origins = append(origins, &browser, nil, &elsewhere, &single, &browser)
	got := evictable(origins, func(c *tls.Conn) bool { return c != &elsewhere })
	if want := []*tls.Conn{&single, &browser}; !slices.Equal(got, want) {
		t.Errorf("got the connections %v, want %v", got, want)
	}
}
