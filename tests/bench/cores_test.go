package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestCoreCounts(t *testing.T) {
	for available, want := range map[int]string{1: "[1]", 2: "[1 2]", 8: "[1 2 4]", 24: "[1 2 4 8 12]", 64: "[1 2 4 8 16 32]"} {
		if got, err := coreCounts(nil, available); fmt.Sprint(got) != want || err != nil {
			t.Errorf("%d cores: got %v and error %v, want %s", available, got, err, want)
		}
	}
	for _, bad := range []string{"0", "9", "two"} {
		if _, err := coreCounts([]string{"1", bad}, 8); err == nil {
			t.Errorf("-cores 1,%s on 8 cores: got no error, want one", bad)
		}
	}
}

func TestSplitKeepsPhysicalCoresApart(t *testing.T) {
	all := []cpu{{0, 0}, {4, 0}, {1, 1}, {5, 1}, {2, 2}, {6, 2}, {3, 3}, {7, 3}}
	for n, want := range map[int]string{
		2: "{[0 1] [2 6 3 7]}",
		4: "{[0 1 4 5] [2 6 3 7]}",
		6: "{[0 1 2 4 5 6] [3 7]}",
		8: "{[0 1 2 3 4 5 6 7] [0 1 2 3 4 5 6 7]}",
	} {
		if got := fmt.Sprint(splitCPUs(all, n)); got != want {
			t.Errorf("%d cores: got %s, want %s", n, got, want)
		}
	}
}

func TestTicksOfSomeCPUs(t *testing.T) {
	const stat = "cpu  1 9 9 9 9 9 9 9 9 0\ncpu0 5 0 5 0 0 0 0 0 0 0\ncpu1 40 0 20 20 5 0 15 0 0 0\nintr 1 2\n"
	if got := parseTicks(stat, []int{1}).busyShareSince(ticks{}); got != 0.75 {
		t.Errorf("CPU 1 is %v busy, want 0.75", got)
	}
}

func TestReportNamesTheLimit(t *testing.T) {
	apart := cpuSplit{gateway: []int{0}, load: []int{1}}
	for _, c := range []struct {
		throughput
		split cpuSplit
		want  string
	}{
		{throughput{gatewayBusy: 0.99, loadBusy: 0.95}, apart, "its CPU"},
		{throughput{gatewayBusy: 0.7, loadBusy: 0.95}, apart, "**the load generator**"},
		{throughput{gatewayBusy: 0.7, loadBusy: 0.6}, apart, "waiting"},
		{throughput{gatewayBusy: 0.99}, cpuSplit{gateway: []int{0}, load: []int{0}}, "**the load generator**"},
	} {
		if got := c.limit(c.split); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v on %v: got %q, want %q", c.throughput, c.split, got, c.want)
		}
	}
}
