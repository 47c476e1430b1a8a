package timeslice

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkPausesOnlyOnOneCore(t *testing.T) {
	const work = 10 * pause / pauseFactor
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for cores, want := range map[int]time.Duration{1: 4 * work, 2: work} {
		runtime.GOMAXPROCS(cores)
		synctest.Test(t, func(t *testing.T) {
			var s Slicer
			began := time.Now()
			s.Yield()
			for range 100 {
				time.Sleep(work / 100)
				s.Yield()
			}
			if took := time.Since(began); took != want || WorkIn(took) != work {
				t.Errorf("on %d cores, %v of work took %v, want %v", cores, work, took, want)
			}
		})
	}
}
