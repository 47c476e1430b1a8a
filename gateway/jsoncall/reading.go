package jsoncall

import (
	"cmp"
	"math/bits"
	"net/http"

	"weir/gateway/policy"
	"weir/gateway/request"
	"weir/gateway/request/blocklist"
	"weir/gateway/request/form"
	"weir/gateway/transform/recode"
	"weir/gateway/verdict"
	"weir/internal/match/expr"
	"weir/internal/net/http1"
)

var (
	noUpgrade = verdict.Bad("protocol upgrades are not allowed on this route, because its limits read the request body")
	notForm   = unsupported("the body must be a form: send it as application/x-www-form-urlencoded or multipart/form-data. A limit accepts JSON too if its dimension also lists a json: source")
	notJSON   = unsupported("the body must be UTF-8 JSON: send Content-Type: application/json")
	noFormat  = unsupported("one limit reads this body as a form and another as JSON: list both sources in each of their dimensions")
)

func unsupported(detail string) verdict.Verdict {
	return verdict.Verdict{Reason: verdict.BadRequest, Status: http.StatusUnsupportedMediaType, Detail: detail, Close: true}
}

// Reading is how one request's body is read. Unless it is Enforced, a body that can't be read passes as an empty one.
// Call CheckHead, then Parse, then Resolve for each call.
type Reading struct {
	policy.BodyDemand

	rules *Rules
	check *policy.CheckQuestion

	// CheckHead sets these.
	mayBeForm bool // A server may take the body for a form.
	formType  form.Type
	jsonType  form.JSONType
}

// Plan says what an admitted request needs of its body. q is nil unless the request is a check's.
func (b *Rules) Plan(r *request.Request, blocks *blocklist.List, q *policy.CheckQuestion) Reading {
	rd := b.demand(r, q)
	if rd.Enforced || !b.policies.Enforced {
		return rd
	}

	// A block applies to the whole route, even where the conditions of its limits don't hold. There it must not break other
	// clients' requests, so it checks only the bodies that can be read.
	if blocked := blocks.Dimensions(r.Rules) & r.Rules.BodyParts().Dimensions; blocked != 0 {
		rd.Any = true
		rd.Formats = r.Rules.FormatsOf(&expr.Parts{Dimensions: blocked})
		if rd.Formats == request.OnlyJSON|request.OnlyForm {
			rd.Formats = 0
		}
	}
	return rd
}

// demand is Plan without the blocks.
func (b *Rules) demand(r *request.Request, q *policy.CheckQuestion) Reading {
	rd := Reading{BodyDemand: b.policies.Demand(r, q), rules: b, check: q}
	if b.own.readsBody() {
		formats := r.Rules.FormatsOf(&expr.Parts{Dimensions: b.own.Dimensions})
		if b.own.Priority != nil {
			formats |= b.own.Priority.Formats()
		}
		if b.own.ModelCall != nil {
			formats |= request.OnlyJSON
		}
		if rd.Enforced {
			formats |= rd.Formats
		}
		rd.BodyDemand = policy.BodyDemand{Any: true, Enforced: true, Formats: formats}
	}
	return rd
}

// CheckHead refuses a body that can't be read, before it is sent. length is -1 if it is unknown.
func (rd *Reading) CheckHead(r *request.Request, length int64) (v verdict.Verdict) {
	switch {
	case r.Upgrade:
		return noUpgrade
	case length == 0:
		return v
	}
	v = rd.checkType(r)
	if length > rd.Limit() {
		return recode.TooLarge(rd.Limit())
	}
	return v
}

// Limit returns the size of the largest body. It follows CheckHead.
func (rd *Reading) Limit() int64 {
	if rd.formType.IsMultipart() {
		return max(rd.rules.Limit, rd.rules.FormLimit)
	}
	return rd.rules.Limit
}

func (rd *Reading) checkType(r *request.Request) (v verdict.Verdict) {
	if rd.Formats == request.OnlyJSON|request.OnlyForm {
		return noFormat
	}
	if rd.Formats != request.OnlyJSON {
		if declared := contentType(r); form.IsType(declared) {
			var err error
			if rd.formType, err = form.ParseType(declared); err != nil {
				return unsupported("the form cannot be read: " + err.Error())
			}
			rd.mayBeForm = true
			return recode.CheckEncoding(r.Head)
		}
	}
	if rd.Formats == request.OnlyForm { // Rails and others would find the field in JSON too.
		return notForm
	}
	if v = recode.CheckEncoding(r.Head); v.Refuses() {
		return v
	}
	declared, isJSON := form.ParseJSONType(contentType(r))
	if !isJSON {
		return notJSON
	}
	rd.jsonType = declared
	rd.mayBeForm = declared.MayBeForm
	return v
}

func (rd *Reading) readsForm() bool { return rd.mayBeForm && rd.Formats != request.OnlyJSON }

// contentType returns the values of Content-Type that the endpoint gets, as one list.
func contentType(r *request.Request) (list string) {
	separator := ""
	for i := r.Next("content-type", 0); i >= 0; i = r.Next("content-type", i+1) {
		list += separator + http1.View(r.Head.Value(i))
		separator = ", "
	}
	return list
}

// Parse gives r the form or the JSON in text. r.Body must be empty.
func (rd *Reading) Parse(r *request.Request, text []byte) (v verdict.Verdict) {
	switch {
	case len(text) == 0:
		return v
	case rd.readsForm() && rd.formType.Fits(http1.View(text)):
		if err := r.Body.ParseForm(rd.formType, http1.View(text)); rd.Enforced {
			return unreadable(err)
		}
		return v
	case !rd.Enforced:
		_ = r.Body.Parse(text) // After an error, the body stays empty.
		return v
	case rd.Formats == request.OnlyForm:
		return notForm
	case !rd.jsonType.Fits(http1.View(text)):
		return notJSON
	case rd.mayBeForm && (rd.rules.own.ModelCall == nil || !rd.rules.own.ModelCall.IgnoresType):
		if v = recode.CheckForm(text); v.Refuses() {
			return v
		}
	}
	return rd.rules.parseJSON(r, text)
}

// ParseDescribed is CheckHead and Parse for a request that a check or an explanation describes.
func (rd *Reading) ParseDescribed(r *request.Request, text []byte) verdict.Verdict {
	v := rd.CheckHead(r, int64(len(text)))
	if v.Refuses() && rd.Enforced {
		return v
	}
	r.Body = new(request.Body)

	// A description may leave out the type. Its JSON is then taken for JSON.
	if _, hasType := r.Header("content-type"); !hasType {
		rd.mayBeForm = rd.readsForm() && rd.formType.Fits(http1.View(text))
	}
	return rd.Parse(r, text)
}

// Resolve works out the dimensions of a parsed call, and refuses it if its route or its policies can't read them.
func (rd *Reading) Resolve(call *request.Request, inBatch bool) verdict.Verdict {
	b, body := rd.rules, call.Body
	if model := b.own.ModelCall; model != nil {
		var err error
		if body.Estimate, err = model.Estimate(&body.Document); err != nil {
			return unreadable(err)
		}
	}
	err := body.Fault // A block or the priority has read the body already.
	dims := b.own.Dimensions | b.policies.Dimensions
	body.Fix(call, dims)
	if rd.Enforced {
		if err == nil && body.Fault != nil {
			err = rd.neededFault(call, dims)
		}
		if err = cmp.Or(err, b.policies.Vet(call, inBatch, rd.check)); err != nil {
			return unreadable(err)
		}
	}
	body.Fix(call, b.policies.Shadowed)
	return verdict.Verdict{}
}

// neededFault returns why one of dims can't be read, unless nothing that applies to the call needs that dimension.
func (rd *Reading) neededFault(call *request.Request, dims uint64) error {
	var faults [64]error
	var failed uint64
	for ; dims != 0; dims &= dims - 1 {
		i := bits.TrailingZeros64(dims)
		if faults[i] = call.Body.FaultOf(call, i); faults[i] != nil {
			failed |= 1 << i
		}
	}
	needed := failed&rd.rules.own.Dimensions | rd.rules.policies.Needed(call, failed, rd.check)
	if needed != 0 {
		return faults[bits.TrailingZeros64(needed)]
	}
	return call.Body.Fault // A condition may have failed on the way.
}
