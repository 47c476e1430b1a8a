package kubeapi

import (
	"log/slog"
	"net/http"
	"time"
)

// restartTime is how long a 403 counts as part of an outage. An API server that starts denies access until it has read its Roles.
const restartTime = 30 * time.Second

// outageLog logs the beginning and the end of a follower's failures. A missing permission concerns one follower. Any other
// failure probably concerns all followers of the client, so only the first of them logs it.
type outageLog struct {
	client  *client
	log     *slog.Logger
	message string

	isFailing       bool
	hasLogged       bool
	hasLoggedDenial bool
	lastOutage      time.Time // when a request last failed with an error other than 403
}

func (o *outageLog) failed(err error, now time.Time) {
	var isNews bool
	if statusOf(err) == http.StatusForbidden {
		isNews = !o.hasLoggedDenial && now.Sub(o.lastOutage) >= restartTime
		o.hasLoggedDenial = o.hasLoggedDenial || isNews
	} else {
		o.lastOutage = now
		isNews = !o.isFailing && o.client.isDown.CompareAndSwap(false, true)
	}
	o.isFailing = true
	if isNews {
		o.hasLogged = true
		o.log.Warn(o.message, "error", err)
	}
}

// ended records that a watch is open.
func (o *outageLog) ended() {
	if o.hasLogged {
		o.log.Info("watching the Kubernetes API server again")
	}
	o.isFailing = false
	o.hasLogged = false
	o.hasLoggedDenial = false
	o.client.isDown.Store(false)
}
