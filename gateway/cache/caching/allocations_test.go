//go:build !race

package caching

import "testing"

func TestHitWithCredentialsDoesNotAllocate(t *testing.T) {
	g := newRigWith(t, userDimensions, `cache: {enabled: true}, request: {set: [{name: X-For, value: "${org}"}]}`)
	out := g.outgoing("/?cc=public,max-age=60", "X-Org: acme\r\nX-Tenant: a\r\nX-Api-Key: ann\r\nCookie: a=b\r\n")
	g.serve(out)
	var l Lookup
	allocations := testing.AllocsPerRun(100, func() {
		if found, _ := l.Find(g.route, out); !found {
			t.Fatal("the response was not stored")
		}
		l.Close()
	})
	if allocations > 0 {
		t.Errorf("a hit allocates %v times, want none", allocations)
	}
}
