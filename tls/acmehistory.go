package tls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// historySuffix follows a certificate's file name in the name of its challenge history.
const historySuffix = "+challenges"

// challengeHistory is what earlier validations of a subject have shown. Authorities allow few failed validations, so it outlives
// a restart in the cache directory, and a lost disk in the shared store.
type challengeHistory struct {
	First    string            `json:"first,omitempty"`    // the challenge type to try next
	Failures map[string]string `json:"failures,omitempty"` // the last cause for each type, since the last success
	Orders   int               `json:"orders,omitempty"`   // orders with a failed validation, since the last success
}

// ordered returns the challenge types in the order in which to try them.
func (h *challengeHistory) ordered(kinds []string) []string {
	i := max(slices.Index(kinds, h.First), 0)
	return slices.Concat(kinds[i:], kinds[:i])
}

// fail records a failure, and gives the next of the types its turn.
func (h *challengeHistory) fail(failure challengeError, kinds []string) {
	if h.Failures == nil {
		h.Failures = map[string]string{}
	}
	h.Failures[failure.kind] = fmt.Sprintf("%.500v", failure.cause)
	h.First = kinds[(slices.Index(kinds, failure.kind)+1)%len(kinds)]
}

// err returns the recorded failures as one error, or nil.
func (h *challengeHistory) err() (all error) {
	for _, kind := range slices.Sorted(maps.Keys(h.Failures)) {
		var failure error = challengeError{kind, errors.New(h.Failures[kind])}
		if all != nil {
			failure = fmt.Errorf("%w; %w", all, failure)
		}
		all = failure
	}
	return all
}

func historyName(names subject) string { return "challenges/" + names.file() }

// loadHistory prefers the store, because another gateway may have made the last order.
func loadHistory(store SharedStore, dir *cacheDir, names subject) (h challengeHistory) {
	text := store.Get(historyName(names))
	if text == "" {
		text = dir.read(names.file() + historySuffix)
	}
	_ = json.Unmarshal([]byte(text), &h) // A missing or damaged history is an empty one.
	return h
}

// save ignores errors, because an order also works without a history.
func (h *challengeHistory) save(ctx context.Context, store SharedStore, dir *cacheDir, names subject) {
	data, _ := json.Marshal(h) // Strings always encode.
	text := string(data)
	if file := names.file() + historySuffix; dir.read(file) != text {
		_ = dir.write(file, text)
	}
	if name := historyName(names); store.Get(name) != text {
		_ = store.Update(ctx, name, func(string) (string, error) { return text, nil })
	}
}
