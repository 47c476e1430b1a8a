package jsoncall

import (
	"weir/gateway/policy"
	"weir/gateway/request"
)

// TryShadowed notes the policies in shadow mode that would refuse the body of an admitted request. length is as for CheckHead.
// text is nil if the body was not read, and then only the head is judged.
func (b *Rules) TryShadowed(o *policy.Objections, r *request.Request, length int64, text []byte) {
	o.TryBody(&b.policies, r, func(needs *policy.BodyNeeds) bool {
		rules := *b
		rules.policies = *needs
		return rules.refuses(r.BeforeBody(), length, text)
	})
}

// refuses reads a body, and reports whether the request would be refused for it.
func (b *Rules) refuses(r *request.Request, length int64, text []byte) (isRefused bool) {
	rd := b.demand(r, nil)
	if !rd.Enforced {
		return false
	}
	if rd.CheckHead(r, length).Refuses() {
		return true
	}
	if text == nil && length != 0 {
		return false
	}
	r.Body = new(request.Body)
	if rd.Parse(r, text).Refuses() {
		return true
	}
	if r.Batch() == nil {
		return rd.Resolve(r, false).Refuses()
	}
	for _, call := range r.Batch() { // Each call may meet other policies, so a refusal doesn't end the loop.
		isRefused = rd.Resolve(call, true).Refuses() || isRefused
	}
	return isRefused
}
