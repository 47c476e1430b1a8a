package relay

import (
	"net/http"
	"sync/atomic"
	"time"

	"weir/internal/net/http1"
)

type dateText struct {
	second int64
	text   [29]byte
}

var date atomic.Pointer[dateText]

// AddDate adds a Date field. The time is formatted once a second.
func AddDate(h *http1.Head) {
	t := time.Now()
	d := date.Load()
	if d == nil || d.second != t.Unix() {
		d = &dateText{second: t.Unix()}
		t.UTC().AppendFormat(d.text[:0], http.TimeFormat)
		date.Store(d)
	}
	h.Add("Date", http1.View(d.text[:]))
}
