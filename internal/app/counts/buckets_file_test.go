package counts

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"weir/limiter"
	"weir/limiter/penalty"
)

func TestBucketsFileHasManyDebtsInSeveralValues(t *testing.T) {
	want := debts{}
	for i := range uint64(3 * debtsPerValue) {
		want[i%2] = append(want[i%2], limiter.Debt{Key: limiter.Key{Lo: i}, FullAt: int64(i)})
	}
	var file bytes.Buffer
	if err := writeBuckets(&file, time.Unix(1, 0), []penalty.Record{{Name: "mallory"}}, maps.All(want)); err != nil {
		t.Fatal(err)
	}
	values, err := readBuckets(file.Bytes())
	if err != nil || len(values) < 2 || len(values[0].Penalties) != 1 {
		t.Fatalf("%d values, %v", len(values), err)
	}
	got := debts{}
	for _, value := range values {
		for id, list := range value.Debts {
			got[id] = append(got[id], list...)
		}
	}
	if !maps.EqualFunc(got, want, slices.Equal) || digest(maps.All(got)) != digest(maps.All(want)) {
		t.Error("the debts have changed")
	}
	got[1][7].FullAt++
	if digest(maps.All(got)) == digest(maps.All(want)) {
		t.Error("the digest misses a change")
	}
	if _, err := readBuckets(file.Bytes()[:file.Len()/2]); err == nil {
		t.Error("half a file was read")
	}
}
