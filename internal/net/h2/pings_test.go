package h2

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// strictServer counts strikes as a gRPC server does by default, but keeps the connection open.
type strictServer struct {
	c *Client

	mu          sync.Mutex
	framer      *http2.Framer
	streams     int
	lastPing    time.Time
	hasSpoken   bool // whether it has sent headers since the last ping
	isJava      bool // whether it measures from the connection's start, and gives no free ping after headers
	isFrozen    bool
	pings       int
	strikes     int
	mostStrikes int
}

func newStrictServer(t *testing.T, isJava bool) *strictServer {
	server, client := net.Pipe()
	o := clientOptions()
	o.Quiet = 15 * time.Second
	o.Dead = 5 * time.Second
	o.IdleTimeout = 24 * time.Hour
	s := &strictServer{c: serveFar(t, client, o), framer: http2.NewFramer(server, server), isJava: isJava}
	if isJava {
		s.lastPing = time.Now()
	}
	go func() {
		defer server.Close()
		io.ReadFull(server, make([]byte, len(Preface)))
		s.framer.WriteSettings()
		for {
			frame, err := s.framer.ReadFrame()
			if err != nil {
				return
			}
			s.take(frame)
		}
	}()
	if err := s.c.Ready(time.Now().Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *strictServer) take(frame http2.Frame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isFrozen {
		return
	}
	switch frame := frame.(type) {
	case *http2.HeadersFrame:
		s.streams++
	case *http2.RSTStreamFrame:
		s.streams--
	case *http2.SettingsFrame:
		if !frame.IsAck() {
			s.framer.WriteSettingsAck()
		}
	case *http2.PingFrame:
		s.judgePingLocked()
		s.framer.WritePing(true, frame.Data)
	}
}

func (s *strictServer) judgePingLocked() {
	minInterval := 5 * time.Minute
	if s.streams == 0 {
		minInterval = 2 * time.Hour
	}
	if s.hasSpoken {
		s.strikes = 0
	}
	isFree := s.hasSpoken && !s.isJava
	if !isFree && time.Since(s.lastPing) < minInterval {
		s.strikes++
	}
	s.hasSpoken = false
	s.lastPing = time.Now()
	s.pings++
	s.mostStrikes = max(s.mostStrikes, s.strikes)
}

// respond sends a call's response headers.
func (s *strictServer) respond(k *Call) {
	synctest.Wait()
	s.mu.Lock()
	s.hasSpoken = true
	s.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: k.id, BlockFragment: []byte{0x88}, EndHeaders: true})
	s.mu.Unlock()
	synctest.Wait()
}

func (s *strictServer) counts() (pings, mostStrikes int) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pings, s.mostStrikes
}

func TestPingsNeverEarnAThirdStrike(t *testing.T) {
	pauses := []time.Duration{0, time.Second, 20 * time.Second, 80 * time.Second, 299 * time.Second, 7 * time.Minute}
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			s := newStrictServer(t, seed%2 == 1)
			var calls []*Call
			for range 30 {
				if len(calls) == 0 || random.IntN(2) == 0 {
					calls = append(calls, asks(t, s.c, "POST", true))
					if random.IntN(3) == 0 {
						s.respond(calls[len(calls)-1])
					}
				} else {
					calls[0].Close()
					calls = calls[1:]
				}
				time.Sleep(pauses[random.IntN(len(pauses))])
				if len(calls) == 0 && !s.c.Usable() { // It was idle after an unanswered request.
					break
				}
			}
			if _, strikes := s.counts(); strikes > 2 {
				t.Errorf("seed %d: the server counted %d strikes, want at most 2", seed, strikes)
			}
			if len(calls) > 0 && !s.c.Usable() {
				t.Errorf("seed %d: the connection to a healthy server was closed", seed)
			}
		})
	}
}

func TestDeadServerIsFoundWithoutAPingToSpare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStrictServer(t, false)
		stays := asks(t, s.c, "POST", true)
		asks(t, s.c, "POST", true).Close()
		time.Sleep(20 * time.Second)
		s.mu.Lock()
		s.isFrozen = true
		s.mu.Unlock()
		if pings, _ := s.counts(); pings != maxEarlyPings {
			t.Fatalf("a reset and a probe sent %d pings, want 2", pings)
		}
		frozenAt := time.Now()
		_, err := stays.ReadHead()
		if took := time.Since(frozenAt); !errors.Is(err, errDead) || took > time.Minute+time.Second {
			t.Errorf("the call ended with %v after %v, want errDead after a minute", err, took)
		}
	})
}

func TestHeadersAllowPingsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStrictServer(t, false)
		k := asks(t, s.c, "POST", true)
		time.Sleep(6 * time.Minute)
		if pings, _ := s.counts(); pings != 2 {
			t.Errorf("six silent minutes had %d pings, want 2", pings)
		}
		s.respond(k)
		time.Sleep(20 * time.Second)
		if pings, _ := s.counts(); pings != 3 {
			t.Errorf("there were %d pings 20 s after the headers, want 3", pings)
		}
	})
}

func TestHeadersDoNotExcuseAnUnansweredPing(t *testing.T) {
	var b pingBudget
	b.take(1, true)
	b.forgive()
	b.noteReply()
	if second, third := b.take(2, true), b.take(3, true); !second || third {
		t.Errorf("the next two pings are allowed: %v and %v, want true and false", second, third)
	}
}
