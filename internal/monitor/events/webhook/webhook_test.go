package webhook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/remote/outbound"
	"weir/internal/telemetry/event"
	"weir/internal/telemetry/sink"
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
	header     http.Header // of the last request
}

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	s.header = r.Header
	status := append(s.statuses, 204)[min(len(s.asked), len(s.statuses))]
	if s.asked += r.Header.Get("Webhook-Id"); status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {s.retryAfter}, "Location": {"/elsewhere"}}, Body: http.NoBody}, nil
}

func scripted(o Options, receiver http.RoundTripper) *Sink {
	o.URL = "test://sesame@127.0.0.1/sesame?sesame"
	s := New(o)
	s.poster.Transport.RegisterProtocol("test", receiver)
	return s
}

func TestOutcomes(t *testing.T) {
	batch := []event.Event{{ID: "a"}, {ID: "b"}}
	for want, statuses := range map[[2]sink.Kind][]int{
		{sink.Taken, sink.Taken}:     {200, 202},
		{sink.Refused, sink.Skipped}: {302, 400, 401, 403, 404, 410, 413, 422, 500},
		{sink.Failed, sink.Skipped}:  {0, 408, 429, 502, 503, 504},
	} {
		for _, status := range statuses {
			got := scripted(Options{}, &script{statuses: []int{status}}).Deliver(t.Context(), batch)
			if [2]sink.Kind{got[0].Kind, got[1].Kind} != want {
				t.Errorf("%d: %+v, want %v", status, got, want)
			}
		}
	}
	closed := httptest.NewServer(nil)
	closed.Close()
	if got := New(Options{URL: closed.URL}).Deliver(t.Context(), batch); got[0].Kind != sink.Unreachable {
		t.Errorf("without a server: %+v", got)
	}
}

func TestRedelivery(t *testing.T) {
	for name, c := range map[string]struct {
		script
		want, dropped string
		takes         time.Duration
	}{
		"outage keeps the order": {script{statuses: []int{0, 503, 401, 404, 302, 200, 502}}, "aaaaaabb", "", 0},
		"refused event":          {script{statuses: []int{422}}, "ab", "a", 0},
		"500 for hours":          {script{statuses: []int{500, 500, 500}, retryAfter: "3600"}, "aaaab", "", 3 * time.Hour},
		"Retry-After seconds":    {script{statuses: []int{429}, retryAfter: "90"}, "aab", "", 90 * time.Second},
		"Retry-After date":       {script{statuses: []int{503}, retryAfter: "Sat, 01 Jan 2000 00:02:00 GMT"}, "aab", "", 2 * time.Minute},
		"Retry-After too long":   {script{statuses: []int{503}, retryAfter: "99999999999999"}, "aab", "", time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := scripted(Options{}, &c.script)
			start := time.Now()
			dropped := ""
			pending := []event.Event{{ID: "a"}, {ID: "b"}}
			for len(pending) > 0 {
				time.Sleep(s.Wait())
				var rest []event.Event
				for i, outcome := range s.Deliver(t.Context(), pending) {
					if strings.Contains(fmt.Sprint(outcome.Err), "sesame") {
						t.Errorf("%s: the error shows the URL: %v", name, outcome.Err)
					}
					refusal, _ := errors.AsType[outbound.StatusError](outcome.Err)
					if outcome.Kind == sink.Refused && Rejects(refusal.Status) {
						dropped += pending[i].ID
					} else if outcome.Kind != sink.Taken {
						rest = append(rest, pending[i])
					}
				}
				pending = rest
			}
			if c.asked != c.want || dropped != c.dropped || time.Since(start) != c.takes {
				t.Errorf("%s: posted %s and dropped %q in %v", name, c.asked, dropped, time.Since(start))
			}
		})
	}
}

func TestTwoSignatures(t *testing.T) {
	o := Options{Key: []byte("new"), PreviousKey: []byte("old")}
	receiver := new(script)
	if _, err := scripted(o, receiver).Post(t.Context(), "a", "text/plain", []byte("body")); err != nil {
		t.Fatal(err)
	}
	at := receiver.header.Get("Webhook-Timestamp")
	want := []string{sign(o.Key, "a", at, []byte("body")), sign(o.PreviousKey, "a", at, []byte("body"))}
	if got := strings.Split(receiver.header.Get("Webhook-Signature"), " "); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
