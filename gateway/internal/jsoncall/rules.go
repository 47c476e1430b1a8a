// Package jsoncall turns a request's JSON into the calls that limits count: a single one, or those of a batch.
// It reads what the server will read, or refuses the request. It does no I/O.
package jsoncall

import (
	"cmp"
	"slices"

	"weir/config"
	"weir/gateway/policy"
	"weir/gateway/recode"
	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/jsondoc"
)

const (
	// Bytes is the memory that is counted for each call of a batch.
	Bytes = 4 << 10

	maxPerBatch = 1000
)

var (
	noUpgrade   = verdict.Bad("protocol upgrades are not allowed on this route, because its limits read the request body")
	emptyBatch  = verdict.Bad("the batch is empty: send at least one call")
	editedBatch = verdict.Bad("batches are not supported because this route transforms each call's JSON: send the calls one by one")
)

// Rules says how a route reads bodies. Unless they are Enforced, a body that can't be read passes as an empty one.
type Rules struct {
	policy.BodyNeeds
	Limit int64 // Limit is the largest body, in bytes.

	edits []edit
}

// NewRules returns nil if neither the policies nor any dimension with a bit in dims need the body. changes is nil without a route.
func NewRules(needs policy.BodyNeeds, dims uint64, changes *config.JSONTransform) *Rules {
	needs.Dimensions |= dims
	needs.Enforced = needs.Enforced || needs.Dimensions != 0
	switch {
	case !needs.Any && !needs.Enforced:
		return nil
	case changes == nil:
		return &Rules{BodyNeeds: needs, Limit: config.MaxJSON}
	}
	return &Rules{BodyNeeds: needs, Limit: int64(changes.Max), edits: compileEdits(changes.Ops())}
}

// CheckHead refuses a body that can't be read, before it is sent. length is -1 if it is unknown.
func (b *Rules) CheckHead(r *request.Request, length int64) (isForm bool, v verdict.Verdict) {
	switch {
	case r.Upgrade:
		return false, noUpgrade
	case length == 0:
		return false, v
	case length > b.Limit:
		return false, recode.TooLarge(b.Limit)
	}
	return recode.CheckType(r.Head)
}

// Parse gives r the JSON in text. r.Body must be empty, and isForm comes from CheckHead.
func (b *Rules) Parse(r *request.Request, text []byte, isForm bool) (v verdict.Verdict) {
	switch {
	case len(text) == 0:
		return v
	case !b.Enforced:
		_ = r.Body.Parse(text) // After an error, the body stays empty.
		return v
	case isForm:
		if v = recode.CheckForm(text); v.Refuses() {
			return v
		}
	}
	if jsondoc.IsBatch(text) {
		return b.parseBatch(r, text)
	}
	return unreadable(b.parseCall(r, text, false))
}

// ParseDescribed is CheckHead and Parse for a request that a check or an explanation describes.
func (b *Rules) ParseDescribed(r *request.Request, text []byte) verdict.Verdict {
	isForm, v := b.CheckHead(r, int64(len(text)))
	if v.Refuses() && b.Enforced {
		return v
	}
	r.Body = new(request.Body)
	_, hasType := r.Header("content-type") // A description may leave it out.
	return b.Parse(r, text, isForm && hasType)
}

func (b *Rules) parseBatch(r *request.Request, text []byte) verdict.Verdict {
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

// Resolve works out the dimensions of a parsed call, and refuses it if its policies can't charge it. q is nil except in a check.
func (b *Rules) Resolve(call *request.Request, inBatch bool, q *policy.CheckQuestion) verdict.Verdict {
	call.Body.Fix(call, b.Dimensions)
	if err := call.Body.Fault; b.Enforced {
		if err = cmp.Or(err, b.Vet(call, inBatch, q)); err != nil {
			return unreadable(err)
		}
	}
	call.Body.Fix(call, b.Shadowed)
	return verdict.Verdict{}
}

func unreadable(err error) verdict.Verdict {
	if err == nil {
		return verdict.Verdict{}
	}
	return verdict.Bad("the body cannot be read: " + err.Error())
}
