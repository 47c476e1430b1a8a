package strict

import (
	"strings"
	"testing"
	"time"

	"weir/limiter"
)

// storedKeys recreate the keys that the scripts of 0.1.0 and 0.6.0 wrote for policy 2 and key(1), after 10 and 20 units.
// The sliding window got the 20 units ten minutes after the others. Arguments are separated by commas.
var storedKeys = map[limiter.Algorithm]string{
	limiter.Quota:         "set," + storedPrefix + "w2,1769817600000000 1769904000000000 30",
	limiter.FixedWindow:   "set," + storedPrefix + "w2,1769817600000000 1769821200000000 30",
	limiter.SlidingWindow: "hset," + storedPrefix + "s2,7,10,8,20,n,4916161,t,30,v,1 360000000 10",
	limiter.TokenBucket:   "set," + storedPrefix + "t2,1769925600000000 0 1769817600000000 0 0 1769817600000000 3600000000/1",
	limiter.Concurrency: "zadd," + storedPrefix + "c2,-30,#," +
		"1769817660000000,28c264ad6c501a7e-j:10,1769817660000000,28c264ad6c501a7e-k:20",
}

const storedPrefix = "weir:{9e3779b97f4a7c150000000000000001}:"

func TestKeysOfEarlierReleasesOpen(t *testing.T) {
	for name, ids := range map[string][]uint64{"the same id": {2}, "a former id": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			upgrades(t, append(windows, hundred, bucketOf(1, time.Hour, 100)), func(u *upgrade) {
				var command []any
				for arg := range strings.SplitSeq(storedKeys[u.spec.Algorithm], ",") {
					command = append(command, arg)
				}
				must(u.t, u.client.FlushAll(t.Context()).Err())
				must(u.t, u.client.Do(t.Context(), command...).Err())
				if u.spec.Algorithm == limiter.SlidingWindow {
					u.wait(10 * time.Minute)
				}

				u.key = key(1)
				p := u.policy(ids[0], ids[1:]...)
				u.wantLeft(p, 70)
				if u.take(p, 71).OK || !u.take(p, 70).OK {
					u.t.Fatal("wrong count: exactly 70 units should have been left")
				}
				u.wantLeft(p, 0)
			})
		})
	}
}
