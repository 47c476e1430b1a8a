package policy

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

func manyPolicies(n int, memory string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "node: {limiter_memory: %s}\n%spolicies:\n", memory, oneRoute)
	for i := range n {
		fmt.Fprintf(&b, "  - {name: p%d, limit: 1, dimensions: [key], when: \"key == 'c%[1]d'\"}\n", i)
	}
	return b.String()
}

func TestTenThousandPoliciesFitWithAnyNumberOfCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(64))
	_, err := compile(t, newRegistry(t, oneRoute), manyPolicies(10_000, "256MiB"))
	mustDo(t, err)
}

func TestAdvisedMemoryFitsThePolicies(t *testing.T) {
	g := newRegistry(t, oneRoute)
	_, err := compile(t, g, manyPolicies(3_000, "16MiB"))
	if !errors.Is(err, ErrNoRoom) {
		t.Fatalf("got %v, want no room", err)
	}
	advised := regexp.MustCompile(`raise that setting to (\d+MiB)`).FindStringSubmatch(err.Error())
	_, err = compile(t, g, manyPolicies(3_000, advised[1]))
	mustDo(t, err)
}
