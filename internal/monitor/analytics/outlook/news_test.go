package outlook

import (
	"testing"
	"time"

	"weir/gateway/policy/quota"
	"weir/limiter"
)

func TestNewsAreTheFullestBucketsThatTheCallerLacks(t *testing.T) {
	var readings []quota.Reading
	for i := range 1000 {
		bucket := quota.Bucket{Hash: limiter.Key{Lo: uint64(i) << 8}}
		readings = append(readings, quota.Reading{Bucket: bucket, Limit: 2000, Total: int64(1000 - i)})
	}
	h := history{state: state{Tracks: map[quota.Bucket]*track{}}}
	h.follow(readings, time.Time{})

	followed := readings[:500]
	followed[7].Variant = 1 // The key has another plan at the caller.
	news := h.news(encodeNewsCall(followed)[1:]).Readings
	if len(news) != maxNews || news[0].Total != 993 || news[1].Total != 500 {
		t.Fatalf("got %d readings, starting with %+v; want %d, starting with totals of 993 and 500", len(news), news[:2], maxNews)
	}
}
