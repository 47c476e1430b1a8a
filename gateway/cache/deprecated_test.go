package cache

import "testing"

func TestOutcomesListsAll(t *testing.T) {
	if got := Outcomes(); len(got) != len(outcomeText) {
		t.Errorf("got %v, want %v", got, outcomeText)
	}
}

func TestIsCondition(t *testing.T) {
	for name, want := range map[string]bool{"if-none-match": true, "range": true, "if-match": false, "accept": false} {
		if got := IsCondition(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
