package raftlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// reload gives gateways a new list one by one, and writes at each of them meanwhile.
func (f *lab) reload(names, members string) {
	f.Helper()
	for _, name := range letters(names) {
		f.at(name).SetMembers(letters(members))
		for range 3 {
			time.Sleep(500 * time.Millisecond)
			f.write(name, time.Second)
		}
	}
}

func (f *lab) wantVoters(want string) {
	f.Helper()
	time.Sleep(3 * time.Second)
	for _, name := range f.running() {
		if s := f.at(name).survey(); strings.Join(s.voters, "") != want || len(s.learners) > 0 {
			f.Fatalf("%s sees %+v, want the voters %s", name, f.at(name).Status(), want)
		}
	}
}

func TestFirstStart(t *testing.T) {
	simulate(t, "", func(f *lab) {
		f.start("ab", "abc")
		f.refuses("b", "all members must be up for the first start: waiting for c (the gateway is unreachable)")
		f.start("c", "bcd")
		f.refuses("a", "c (its control.members is [b, c, d])")
		f.at("c").SetMembers(letters("cba"))
		f.write("c", 3*time.Second)
	})
}

func TestGrowAndShrink(t *testing.T) {
	simulate(t, "c", func(f *lab) {
		f.start("ab", "abc")
		f.wantVoters("c")
		f.reload("c", "abc")
		f.wantVoters("abc")

		f.start("de", "abcde")
		f.reload("cb", "abcde")
		f.wantVoters("abc")
		if s := f.at("d").Status(); !strings.HasSuffix(s.Waiting, "waiting for a (its control.members is [a, b, c])") || s.Members[3].Role != "joining" {
			f.Errorf("during the rollout: %+v", s)
		}
		f.reload("a", "abcde")
		f.wantVoters("abcde")

		f.reload("abcde", "e")
		f.wantVoters("e")
		if left, _ := os.ReadDir(filepath.Join(f.dir, "c")); len(left) > 0 {
			f.Errorf("the removed leader keeps %v", left)
		}
		f.kill("abcd")
		f.write("e", time.Second)
	})
}

func TestReplaceMembers(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		f.kill("c")
		f.write("a", 5*time.Second)
		f.reload("ab", "abd")
		f.wantVoters("abc") // d might be a typo
		f.start("d", "abd")
		f.wantVoters("abd")

		f.start("xyz", "xyz") // they must not found a second log
		f.wantVoters("abd")
		f.reload("abd", "xyz")
		f.wantVoters("xyz")
		f.kill("abd")
		f.write("x", time.Second)
	})
}

func TestMajorityGoneForGood(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		f.kill("abc")
		f.start("ade", "ade")
		f.refuses("d", "a majority needs 2 of the 3 members") // a new list alone must not split the fleet

		f.kill("a")
		f.wipe("a")
		f.start("a", "ade")
		f.written = 0
		time.Sleep(time.Second)
		f.write("d", 3*time.Second)

		f.start("bc", "abc") // the old group cannot disturb the new one
		time.Sleep(5 * time.Second)
		f.write("a", time.Second)
		if a := f.at("b").Status().Members[0]; !strings.Contains(a.Problem, "another Raft group") {
			f.Errorf("the old group sees %+v", a)
		}
	})
}
