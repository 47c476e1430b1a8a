//go:build !portable

package shaping

import (
	"math"
	"slices"
	"testing"
)

func TestCPUMax(t *testing.T) {
	f := func(text string, want float64) {
		t.Helper()
		if got, err := parseCPUMax(text); err != nil || got != want {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}
	f("max 100000", 0)
	f("50000 100000", 0.5)
	f("400000 100000", 4)
	bad := func(text string) {
		t.Helper()
		if got, err := parseCPUMax(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
	bad("")
	bad("max")
	bad("1000 0")
	bad("0 1000")
	bad("-1 1000")
	bad("1 2 3")
}

func TestUpFrom(t *testing.T) {
	f := func(root, dir, group string, want ...string) {
		t.Helper()
		if got := (mountPoint{root, dir}).upFrom(group); !slices.Equal(got, want) {
			t.Errorf("%s at %s, %s: got %q, want %q", root, dir, group, got, want)
		}
	}
	f("/", "/sys/fs/cgroup", "/", "sys/fs/cgroup")
	f("/", "/sys/fs/cgroup", "/a/b", "sys/fs/cgroup/a/b", "sys/fs/cgroup/a", "sys/fs/cgroup")
	f("/docker/x", "/sys/fs/cgroup", "/docker/x", "sys/fs/cgroup")
	f("/docker/x", "/sys/fs/cgroup", "/docker/x/y", "sys/fs/cgroup/y", "sys/fs/cgroup")
	f("/docker/x", "/sys/fs/cgroup", "/docker/xyz", "sys/fs/cgroup") // beside it
	f("/", "/sys/fs/cgroup", "/../../a", "sys/fs/cgroup")            // above the namespace
	f("/", "/", "/a", "a", ".")
}

func TestMounts(t *testing.T) {
	tree := recorded(t, "none")
	set(tree, "proc/self/cgroup", "2:cpu,cpuacct:/r/a:b\n0::/u\n")
	set(tree, "proc/self/mountinfo", `1 2 0:1 / /Docker/host rw - 9p C: rw,path=C:\Program Files`+"\n"+
		"1 2 0:1 / /a\\040b rw shared:1 master:2 - cgroup2 x rw\n"+
		"1 2 0:1 / /later rw - cgroup2 x rw\n1 2 0:1 /r /v1 rw - cgroup x rw,cpu,cpuacct\n1 2 0:1 / /y rw - ext4 x rw,memory\n")
	m := newMachineAt(tree)
	if want := []string{"v1/a:b", "v1"}; !m.cpu.v1 || !slices.Equal(m.cpu.dirs, want) {
		t.Errorf("the CPU's cgroups are %+v, want %q in v1", m.cpu, want)
	}
	if want := []string{"a b/u", "a b"}; m.memory.v1 || !slices.Equal(m.memory.dirs, want) {
		t.Errorf("the memory's cgroups are %+v, want %q in v2", m.memory, want)
	}
}

// FuzzParsers: nothing that the kernel could say panics, and what is understood is an amount.
func FuzzParsers(f *testing.F) {
	for _, s := range []string{"max 100000", "50000 100000", "usage_usec 5\n", "18446744073709551615 1", "/a/b"} {
		f.Add(s, "/a")
	}
	f.Fuzz(func(t *testing.T, text, root string) {
		if v, err := parseCPUMax(text); err == nil && !(v >= 0 && v <= math.MaxFloat64) {
			t.Errorf("%q allows %v", text, v)
		}
		_, _ = parseFlat(text)
		for _, dir := range (mountPoint{root, "/sys"}).upFrom("/" + text) {
			if dir == "" || dir[0] == '/' {
				t.Errorf("directory %q", dir)
			}
		}
	})
}
