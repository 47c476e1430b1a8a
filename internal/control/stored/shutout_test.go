package stored

import (
	"slices"
	"testing"

	"weir/internal/control"
)

func TestLosingAccess(t *testing.T) {
	const active, suspended = `{"history":[{}]}`, `{"suspended":true,"history":[{}]}`
	got := LosingAccess([]control.Change{
		{Key: CustomerPrefix + "paid", Old: active, New: suspended},
		{Key: CustomerPrefix + "resumed", Old: suspended, New: active},
		{Key: CustomerPrefix + "still", Old: suspended, New: suspended},
		{Key: CustomerPrefix + "unknown", New: suspended},
	})
	if want := []string{"paid"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
