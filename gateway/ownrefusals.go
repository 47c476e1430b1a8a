package gateway

import (
	"bytes"
	"encoding/json"

	"weir/internal/config"
	"weir/internal/net/http1"
)

// maxBodyField bounds a route's own refusal in a header field. By default, nginx reads 4 KiB of a response's head.
const maxBodyField = 2 << 10

// ownRefusal returns the route's wording of a refusal, or nil. nginx can only pass on short JSON.
func (x *exchange) ownRefusal(status int) *config.Respond {
	if x.Route == nil {
		return nil
	}
	for i := range x.Route.Conf.Refusals {
		own := &x.Route.Conf.Refusals[i]
		canSend := !x.forNginx() || len(own.Body) <= maxBodyField && json.Valid([]byte(own.Body))
		if own.Status == status && canSend {
			return own
		}
	}
	return nil
}

// beginOwnRefusal starts the head of a response that ownRefusal has returned.
func (x *exchange) beginOwnRefusal(own *config.Respond) *http1.Head {
	h := x.beginFixed(own)
	var line bytes.Buffer
	if x.forNginx() && json.Compact(&line, []byte(own.Body)) == nil {
		x.addBodyField(h, line.Bytes())
	}
	return h
}
