package overview

import "testing"

func TestSentencesEndWithOneMark(t *testing.T) {
	const want = "It failed. It is down. Did you mean limit?"
	if got := sentences("It failed", "", "It is down.", "Did you mean limit?"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
