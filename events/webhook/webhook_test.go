package webhook

import (
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/event"
)

// The test vector of the Standard Webhooks libraries.
func TestSignature(t *testing.T) {
	key, _ := base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if got := sign(key, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`)); got != "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=" {
		t.Error(got)
	}
}

// script answers with its statuses in turn, and then with 204. Status 0 breaks the connection.
type script struct {
	statuses   []int
	retryAfter string
	asked      string
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	status := append(s.statuses, 204)[min(len(s.asked), len(s.statuses))]
	if s.asked += r.Header.Get("Webhook-Id"); status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {s.retryAfter}, "Location": {"/elsewhere"}}, Body: http.NoBody}, nil
}

func TestRetries(t *testing.T) {
	for name, c := range map[string]struct {
		script
		want, dropped string
		takes         time.Duration
	}{
		"outage keeps the order": {script{statuses: []int{0, 503, 401, 404, 302, 200, 502}}, "aaaaaabb", "", 0},
		"refused event":          {script{statuses: []int{422}}, "ab", "a", 0},
		"poison event":           {script{statuses: []int{500, 200, 500, 500, 500, 500}}, "abaaaa", "a", 0},
		"500 for all":            {script{statuses: []int{500, 500, 500, 500, 500, 500, 500, 500, 500, 500, 500}}, "ababababababa", "", 0},
		"500 for hours":          {script{statuses: []int{500, 500, 500}, retryAfter: "3600"}, "abab", "a", time.Hour},
		"Retry-After seconds":    {script{statuses: []int{429}, retryAfter: "90"}, "aab", "", 90 * time.Second},
		"Retry-After date":       {script{statuses: []int{503}, retryAfter: "Sat, 01 Jan 2000 00:02:00 GMT"}, "aab", "", 2 * time.Minute},
		"Retry-After too long":   {script{statuses: []int{503}, retryAfter: "99999999999999"}, "aab", "", time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, start, dropped := New(Options{URL: "http://sesame@127.0.0.1/sesame?sesame"}), time.Now(), ""
			s.client.Transport = &c.script
			for {
				err := s.Send(t.Context(), []event.Event{{ID: "a"}, {ID: "b"}}, func(e event.Event, _ error) { dropped += e.ID })
				if err == nil {
					break
				}
				if strings.Contains(err.Error(), "sesame") {
					t.Errorf("%s: the error shows the URL: %v", name, err)
				}
			}
			if c.asked != c.want || dropped != c.dropped || time.Since(start) != c.takes {
				t.Errorf("%s: posted %s and dropped %q in %v", name, c.asked, dropped, time.Since(start))
			}
		})
	}
}

func TestUsageOutlastsServerErrors(t *testing.T) {
	s, receiver := New(Options{URL: "http://127.0.0.1/"}), &script{statuses: append([]int{500, 200}, slices.Repeat([]int{500}, 6)...)}
	s.client.Transport = receiver
	for range receiver.statuses {
		_ = s.Send(t.Context(), []event.Event{{ID: "a", Type: event.UsageMinute}, {ID: "b"}}, func(_ event.Event, err error) { t.Error(err) })
	}
	if receiver.asked != "abaaaaaaa" {
		t.Error(receiver.asked)
	}
}
