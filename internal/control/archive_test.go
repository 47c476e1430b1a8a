package control

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func isRoutine(key string) bool { return strings.HasPrefix(key, "key/") }

// However many routine commits there are, every gateway and every backup has the last other ones.
func TestRoutineCommitsPushNoOthersOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ctx, shared := context.Background(), newBackend()
		writer, follower := open(shared, ""), open(shared, "")
		writer.options.Routine = isRoutine
		var others []string // the values of the commits that are not routine
		for i := range rapid.IntRange(1, 60).Draw(t, "commits") {
			values, value := map[string]string{}, fmt.Sprint(i)
			kind := rapid.IntRange(0, 9).Draw(t, "kind")
			if kind > 0 {
				values[fmt.Sprint("key/", i%7)] = value
			}
			if kind < 2 {
				values[fmt.Sprint("policy/", i%3)] = value
				others = append(others, value)
			}
			wantErr(t, change(writer, values), nil)
			wantErr(t, writer.trim(ctx), nil)
			if rapid.Bool().Draw(t, "follows") {
				_, err := follower.Sync(ctx)
				wantErr(t, err, nil)
			}
		}
		restored := open(newBackend(), "")
		_, err := restored.Restore(ctx, Commit{}, writer.State().Backup())
		wantErr(t, err, nil)
		for _, s := range []*Store{writer, follower, open(shared, ""), restored} {
			state, err := s.Sync(ctx)
			wantErr(t, err, nil)
			var kept []string
			for _, c := range state.History() {
				for _, ch := range c.Changes {
					if !isRoutine(ch.Key) {
						kept = append(kept, ch.New)
					}
				}
			}
			keep := writer.options.History
			if len(kept) < min(keep, len(others)) || !slices.Equal(kept, others[len(others)-len(kept):]) {
				t.Fatalf("the history has %v of %v", kept, others)
			}
			if n := len(state.History()); n > 3*keep || len(slices.Collect(state.Entries(archivePrefix))) > 0 {
				t.Fatalf("the history has %d commits, or some are entries", n)
			}
		}
	})
}

func TestLearnFromAnotherGateway(t *testing.T) {
	ctx, shared := context.Background(), newBackend()
	writer, cutOff := open(shared, ""), open(shared, "")
	set(t, writer, "a")
	_, err := cutOff.Sync(ctx)
	wantErr(t, err, nil)
	stale := cutOff.State().Records()

	set(t, writer, "b")
	wantErr(t, cutOff.Learn(writer.State().Records()), nil)
	if cutOff.State().Get("b").Value == "" {
		t.Error("the next change was not learned")
	}
	set(t, writer, "c", "d", "e", "f", "g", "h", "i")
	wantErr(t, writer.trim(ctx), nil)
	wantErr(t, cutOff.Learn(writer.State().Records()), nil)
	wantErr(t, cutOff.Learn(stale), nil)

	stranger := open(newBackend(), "")
	set(t, stranger, strings.Fields("1 2 3 4 5 6 7 8 9 10 11 12")...)
	_ = cutOff.Learn(stranger.State().Records())
	if state, err := cutOff.Sync(ctx); err != nil || state.Position != writer.State().Position {
		t.Errorf("the gateway is at %v, and the store at %v: %v", cutOff.State().Position, writer.State().Position, err)
	}
}
