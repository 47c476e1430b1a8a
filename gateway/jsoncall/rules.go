// Package jsoncall turns a request's body into the calls that limits count: a form, a single JSON call, or those of a batch.
// It reads what the server will read, or refuses the request. It does no I/O.
package jsoncall

import (
	"cmp"
	"slices"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/request/modelapi"
	"weir/gateway/verdict"
	"weir/internal/config"
	"weir/internal/match/jsondoc"
)

const (
	// Bytes is the memory that is counted for each call of a batch.
	Bytes = 4 << 10

	maxPerBatch = 1000
)

var (
	emptyBatch  = verdict.Bad("the batch is empty: send at least one call")
	modelBatch  = verdict.Bad("the body must be a JSON object, not a list")
	editedBatch = verdict.Bad("batches are not supported because this route transforms each call's JSON: send the calls one by one")
)

// Rules says how a route reads bodies.
type Rules struct {
	Limit    int64 // Limit is the largest body, in bytes.
	AtSettle bool  // A settle expression reads the body.

	FormLimit int64 // limit for a multipart form, if it is above Limit

	policies policy.BodyNeeds
	own      Own
	edits    []edit
}

// Own is what a route reads of every body, whichever policies apply.
type Own struct {
	Dimensions uint64             // It has a bit for each dimension of the body.
	Priority   *request.Dimension // It is nil unless the priority depends on the body.
	ModelCall  *modelapi.Call     // If it is not nil, the body's tokens are estimated.
}

func (o Own) readsBody() bool { return o.Dimensions != 0 || o.Priority != nil || o.ModelCall != nil }

// NewRules returns nil if neither the policies nor the route need the body. changes is nil without a route.
func NewRules(needs policy.BodyNeeds, own Own, changes *config.JSONTransform) *Rules {
	if !needs.Any && !own.readsBody() {
		return nil
	}
	b := &Rules{Limit: config.MaxJSON, AtSettle: needs.AtSettle, policies: needs, own: own}
	if changes != nil {
		b.Limit = int64(changes.Max)
		b.edits = compileEdits(changes.Ops())
	}
	return b
}

// ForModelCall returns the rules, which may be nil, for one call of a model API. changes replaces the route's own.
func (b *Rules) ForModelCall(call *modelapi.Call, changes *config.JSONTransform) *Rules {
	b = cmp.Or(b, new(Rules))
	own := b.own
	own.ModelCall = call
	return NewRules(b.policies, own, changes)
}

// parseJSON gives r the call or the batch in text.
func (b *Rules) parseJSON(r *request.Request, text []byte) verdict.Verdict {
	if jsondoc.IsBatch(text) {
		return b.parseBatch(r, text)
	}
	return unreadable(b.parseCall(r, text, false))
}

func (b *Rules) parseBatch(r *request.Request, text []byte) verdict.Verdict {
	if b.own.ModelCall != nil {
		return modelBatch
	}
	if slices.ContainsFunc(b.edits, func(e edit) bool { return !e.inBatch }) {
		return editedBatch
	}
	calls, err := jsondoc.SplitBatch(text, maxPerBatch)
	switch {
	case err != nil:
		return unreadable(err)
	case len(calls) == 0:
		return emptyBatch
	}
	r.Body.Calls = []*request.Request{r}
	for i, call := range calls {
		if i > 0 {
			r.Body.AddCall(r)
		}
		if err := b.parseCall(r.Body.Calls[i], call, true); err != nil {
			return unreadable(err)
		}
	}
	return verdict.Verdict{}
}

func (b *Rules) parseCall(call *request.Request, text []byte, inBatch bool) error {
	err := call.Body.Parse(text)
	for _, e := range b.edits {
		if err == nil && e.inBatch == inBatch {
			err = e.check(&call.Body.Document)
		}
	}
	return err
}

func unreadable(err error) verdict.Verdict {
	if err == nil {
		return verdict.Verdict{}
	}
	return verdict.Bad("the body cannot be read: " + err.Error())
}
