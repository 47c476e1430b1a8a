package raftlog

import (
	"context"
	"errors"
	"testing"
	"time"

	"weir/internal/control"
	"weir/internal/control/conform"
)

func TestConformance(t *testing.T) {
	simulate(t, "", func(f *lab) {
		f.start("abcd", "abc")
		next := letters("dab") // d is not a member
		conform.Run(f.T, func() control.Log {
			defer func() { next = next[1:] }()
			return f.at(next[0])
		}, func() {
			for range 20 {
				time.Sleep(7 * time.Millisecond)
				f.broken.fire()
			}
		}, func() {
			leader, x, _ := f.roles()
			f.at(leader).node.Load().handOver(x)
		}, func() {
			leader, _, _ := f.roles()
			f.isolate(leader)
			time.Sleep(2 * time.Second)
			f.isolate("")
		}, func() {
			leader, _, _ := f.roles()
			f.compact(leader)
			f.kill("c")
			f.wipe("c")
			f.start("c", "abc")
		})
	})
}

func TestLeaderGoes(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		leader, x, _ := f.roles()
		f.kill(leader)
		f.write(x, 5*time.Second)
		f.start(leader, "abc")
		time.Sleep(2 * time.Second)

		leader, x, _ = f.roles()
		began := time.Now()
		f.must(f.at(leader).Close())
		f.write(x, 300*time.Millisecond-time.Since(began))
	})
}

func TestLeaderCutOff(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		leader, x, _ := f.roles()
		f.isolate(leader)
		refused := make(chan error, 2)
		go func() { refused <- f.at(leader).Append(f.Context(), 2, []byte("refused")) }()
		go func() { _, err := f.at(leader).Read(f.Context(), 0); refused <- err }()
		f.write(x, 5*time.Second)
		for range 2 {
			if err := <-refused; !errors.Is(err, control.ErrAway) {
				f.Errorf("the old leader answered %v", err)
			}
		}
		f.refuses(leader, "a majority needs 2 of the 3 members")
		time.Sleep(30 * time.Second)

		f.isolate("")
		time.Sleep(2 * time.Second)
		f.write(leader, time.Second)
		time.Sleep(tick)
		if got, want := f.at(leader).report().Last, f.at(x).report().Last; got != want {
			f.Errorf("after the heal, the log ends at %v, not %v", got, want)
		}
	})
}

func TestReadAndWait(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		f.start("d", "abc")
		leader, _, _ := f.roles()
		before := f.at(leader).report().Last
		_, err := f.at("d").Read(f.Context(), 0)
		if after := f.at(leader).report().Last; err != nil || after != before {
			f.Errorf("a read moved the log from %v to %v: %v", before, after, err)
		}
		began := time.Now()
		time.AfterFunc(time.Second, func() { _ = f.at("a").Append(context.Background(), 2, nil) })
		f.at("d").Wait(f.Context(), 1)
		if late := time.Since(began) - time.Second; late < 0 || late > 20*time.Millisecond {
			f.Errorf("Wait returned %v after the write began", late)
		}
	})
}

func TestRestartOfAll(t *testing.T) {
	simulate(t, "abc", func(f *lab) {
		leader, x, y := f.roles()
		f.compact(leader)
		f.write(x, time.Second)
		f.kill("abc")
		f.start(leader, "abc")
		f.refuses(leader, "waiting for "+x+" (the gateway is unreachable), "+y)
		f.start(x, "abc")
		f.write(x, 5*time.Second)
	})
}
