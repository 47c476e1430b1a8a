package relay

import (
	"net/http"

	"weir/gateway/request"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/net/http1"
)

// DeliverStored sends the cache's response. It refuses one whose JSON can't be changed as the route says.
func (r *Relay) DeliverStored() (v verdict.Verdict) {
	r.Request.EnterNow(request.StageResponse)
	a, h := &r.Cache.Answer, &r.head
	body := a.Body
	if len(body) > http1.LargeBuffer {
		a.Lend()
		defer a.Return()
	}
	h.BeginResponse(a.Status, http.StatusText(a.Status))
	h.EndLines(append(h.Buf, a.Head...))
	h.Length = a.Length
	if len(a.Head) == 0 {
		AddDate(h)
	}
	if re := r.route.Recode; re != nil {
		concerned := false
		r.recoder().BeginResponse()
		if re.ChangesResponse() && len(body) > 0 {
			concerned, v = re.Response.Concerns(h, a.Length)
		}
		if concerned {
			v = r.coder.ChangeResponse(body, r.Request)
		}
		if v.Refuses() {
			r.Failure = "cache: " + v.Detail
			if !r.coder.Withhold(a.Status) {
				return v
			}
			v = verdict.Verdict{}
		}
		body = r.coder.Prepare(h, h, body, true, true, r.Request)
	}
	h.EndLines(a.AppendFields(h.Buf))
	r.Route.AddVia(h, false, 1)
	r.addFields(h, a.Status >= http.StatusBadRequest)
	r.Status = a.Status
	r.Bill.Begin(a.Status, r.Cache)
	r.Bill.Keep(a.Body)
	r.sendWhole(body, &noTrailers, mono.Now())
	return v
}

var noTrailers http1.Head
