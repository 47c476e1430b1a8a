package packed

import (
	"slices"
	"testing"
)

func TestOnlyIntactDataIsRead(t *testing.T) {
	data, err := Marshal(1, []any{new(int64(7)), []float32{1, 2}})
	if err != nil {
		t.Fatal(err)
	}
	var n int64
	var pair [2]float32
	fields := []any{&n, pair[:]}
	for i := range data {
		flipped := slices.Clone(data)
		flipped[i] ^= 4
		if Unmarshal(flipped, 1, fields) == nil || Unmarshal(data[:i], 1, fields) == nil || n != 0 {
			t.Fatalf("damage at byte %d went unnoticed", i)
		}
	}
	if err := Unmarshal(data, 1, fields); err != nil || n != 7 || pair != [2]float32{1, 2} {
		t.Errorf("got %d, %v, %v", n, pair, err)
	}
}
