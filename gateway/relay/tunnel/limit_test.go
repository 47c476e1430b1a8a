package tunnel

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/gateway/policy"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
)

// slowLimit admits one message after each gap, and refuses after the last.
type slowLimit struct {
	gap  time.Duration
	left int
	soft bool
}

func (l *slowLimit) IsEnforced() bool { return !l.soft }

func (l *slowLimit) Admit(_ int64, s policy.Sender) (int64, verdict.Verdict) {
	if l.left == 0 {
		return 0, verdict.Verdict{Reason: verdict.Limited, Detail: "policy p"}
	}
	l.left--
	if l.gap > 0 {
		stop, _ := s.Pause(mono.Now().Add(l.gap))
		select {
		case <-stop:
			return 0, verdict.Gone
		case <-time.After(l.gap):
		}
	}
	return 1, verdict.Verdict{}
}

const (
	maskedMessage = "\x81\x81\x00\x00\x00\x00x"
	maskedClose   = "\x88\x82\x00\x00\x00\x00\x03\xe8"
)

// exchange sends text from the client, and returns all that each side gets.
func exchange(r *Registry, o Options, in *slowLimit, text string) (atClient, atEndpoint string, result Result) {
	o.WebSocket = true
	o.Limits = &Limits{In: in, Out: &slowLimit{left: 100}, WasReset: func() bool { return false }, MayPause: func() bool { return true }}
	client, endpoint, done := open(r, o)
	go io.WriteString(client, text)
	received := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(endpoint)
		received <- all
	}()
	all, _ := io.ReadAll(client)
	return string(all), string(<-received), <-done
}

func TestLimitedWebSocket(t *testing.T) {
	f := func(name string, o Options, in slowLimit, text, forwarded, closing string, why Ending, after time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			atClient, atEndpoint, result := exchange(new(Registry), o, &in, text)
			if !strings.HasSuffix(atClient, closing) || result.Ended != why || time.Since(began) != after {
				t.Errorf("%s: the client got %q, and it ended as %q after %v; want %q, %q and %v",
					name, atClient, result.Ended, time.Since(began), closing, why, after)
			}
			if rest, ok := strings.CutPrefix(atEndpoint, forwarded); !ok || (rest != "" && rest[0] != 0x88) {
				t.Errorf("%s: the endpoint got %q, want %q and a Close frame", name, atEndpoint, forwarded)
			}
		})
	}
	two, five := strings.Repeat(maskedMessage, 2), strings.Repeat(maskedMessage, 5)
	const refused = "\x03\xf0policy p"
	f("refusal", Options{}, slowLimit{left: 2}, five, two, refused, Limited, LastAnswers+closeWait)
	f("refusal, and the client closes", Options{}, slowLimit{left: 2}, five+maskedClose, two, refused, Limited, 0)
	f("pauses longer than the idle timeout", Options{Idle: time.Second}, slowLimit{left: 5, gap: time.Minute}, five, five,
		"idle for too long", Idle, 5*time.Minute+time.Second+closeWait)
	f("lifetime in a pause", Options{Lifetime: 150 * time.Second}, slowLimit{left: 5, gap: time.Minute}, five+maskedClose, two,
		"maximum lifetime reached", Lifetime, 150*time.Second)
	const fragments = "\x01\x81\x00\x00\x00\x00a" + "\x89\x80\x00\x00\x00\x00" + "\x80\x81\x00\x00\x00\x00b"
	f("fragments and a ping", Options{}, slowLimit{left: 1}, fragments+five, fragments, refused, Limited, LastAnswers+closeWait)
	f("unmasked frames", Options{}, slowLimit{left: 9}, two+"\x81\x01x\x81\x01x", two, "\x03\xeainvalid WebSocket frame", Malformed, closeWait)
	f("unmasked frames in shadow mode", Options{Idle: time.Second}, slowLimit{left: 9, soft: true}, "\x81\x01x\x81\x01x", "\x81\x01x\x81\x01x",
		"idle for too long", Idle, time.Second+closeWait)
	f("messages after a Close", Options{Idle: time.Second}, slowLimit{left: 9}, maskedClose+five, maskedClose,
		"idle for too long", Idle, time.Second+closeWait)
}

// A client that sends all its messages before it reads blocks the other direction for the whole pause.
func TestPauseStallsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := func() bool { return false }
		limits := &Limits{In: &slowLimit{left: 3, gap: time.Minute}, Out: &slowLimit{left: 1}, WasReset: never, MayPause: func() bool { return true }}
		client, endpoint, _ := open(new(Registry), Options{WebSocket: true, Idle: 10 * time.Second, Limits: limits})
		defer endpoint.Close()
		defer client.Close()
		go io.Copy(io.Discard, endpoint)
		go io.WriteString(endpoint, "\x81\x01y")
		for range 3 {
			io.WriteString(client, maskedMessage)
		}
		got := make([]byte, 3)
		if _, err := io.ReadFull(client, got); string(got) != "\x81\x01y" {
			t.Errorf("the client read %q (%v), want the endpoint's message", got, err)
		}
	})
}
