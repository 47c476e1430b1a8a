package harness

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Shot is one request of a pacer: when it was sent, when its answer was there, and what that was; 0: there was none.
type Shot struct {
	Sent, Received time.Time
	Status         int
}

// Pacer sends requests at a rate that the answers do not change (open loop): what is due is sent by the next connection that
// is free, late rather than never. Without a rate every connection sends again as soon as it has an answer (closed loop).
type Pacer struct {
	Addr  string
	Path  string
	Rate  int // per second
	Conns int

	free []*Shooter

	mu    sync.Mutex
	Shots []Shot
}

// Connect opens the connections, so that the run does not begin with that.
func (p *Pacer) Connect(t testing.TB) {
	for range p.Conns {
		s, err := newShooter(p.Addr, p.Path)
		if err != nil {
			t.Fatalf("%s: %v", p.Path, err)
		}
		p.free = append(p.free, s)
	}
}

// Run sends for d and returns when every answer is there.
func (p *Pacer) Run(d time.Duration) {
	end := time.Now().Add(d)
	due := make(chan struct{}, int(float64(p.Rate)*d.Seconds())+1)
	var wg sync.WaitGroup
	for _, s := range p.free {
		wg.Go(func() {
			defer s.C.Close()
			var own []Shot
			for range due {
				for {
					own = append(own, s.Shoot())
					if p.Rate > 0 || !time.Now().Before(end) {
						break
					}
				}
			}
			p.mu.Lock()
			p.Shots = append(p.Shots, own...)
			p.mu.Unlock()
		})
	}
	if p.Rate > 0 {
		p.tick(due, end)
	} else {
		for range p.Conns {
			due <- struct{}{}
		}
	}
	close(due)
	wg.Wait()
	slices.SortFunc(p.Shots, func(a, b Shot) int { return a.Received.Compare(b.Received) })
}

// tick lets one request go each 1/rate.
func (p *Pacer) tick(due chan<- struct{}, end time.Time) {
	begin := time.Now()
	for n := 0; ; {
		now := time.Now()
		if !now.Before(end) {
			return
		}
		for want := int(now.Sub(begin).Seconds()*float64(p.Rate)) + 1; n < want; n++ {
			due <- struct{}{}
		}
		time.Sleep(time.Millisecond)
	}
}

// Shooter is a keep-alive connection that reads as little of an answer as it must.
type Shooter struct {
	Addr    string
	In      *Space // where it connects from; nil: this process's network
	Request []byte
	C       net.Conn
	Br      *bufio.Reader
}

func newShooter(addr, path string, fields ...string) (*Shooter, error) {
	head := "GET " + path + " HTTP/1.1\r\nHost: a.test\r\n"
	for _, f := range fields {
		head += f + "\r\n"
	}
	s := &Shooter{Addr: addr, Request: []byte(head + "\r\n")}
	return s, s.Connect()
}

func (s *Shooter) Connect() error {
	if s.C != nil {
		s.C.Close()
	}
	c, err := s.In.Dial("tcp", s.Addr, 5*time.Second)
	if err != nil {
		return err
	}
	s.C = c
	s.Br = bufio.NewReaderSize(s.C, 4096)
	return nil
}

// Shoot sends the request and reads the answer; after a fault it connects anew.
func (s *Shooter) Shoot() Shot {
	x := Shot{Sent: time.Now()}
	s.C.SetDeadline(x.Sent.Add(20 * time.Second))
	_, err := s.C.Write(s.Request)
	if err == nil {
		x.Status, err = s.answer()
	}
	x.Received = time.Now()
	if err != nil {
		x.Status = 0
		time.Sleep(5 * time.Millisecond)
		s.Connect() // the next shot finds out
	}
	return x
}

func (s *Shooter) answer() (status int, err error) {
	length, first := -1, true
	for {
		line, err := s.Br.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		switch {
		case first:
			if len(line) < 12 {
				return 0, errors.New("no status line")
			}
			if status, err = strconv.Atoi(string(line[9:12])); err != nil {
				return 0, err
			}
			first = false
		case len(line) == 2:
			if length < 0 {
				return 0, errors.New("no Content-Length")
			}
			_, err := s.Br.Discard(length)
			return status, err
		default:
			if name, value, ok := bytes.Cut(line, []byte(":")); ok && bytes.EqualFold(name, []byte("content-length")) {
				if length, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
					return 0, err
				}
			}
		}
	}
}

// Admitted are the shots that were answered 200, in the order of their answers, and offered is how many there were in all.
func (p *Pacer) Admitted() (passed []Shot, offered, faults int) {
	for _, s := range p.Shots {
		switch s.Status {
		case 200:
			passed = append(passed, s)
		case 0:
			faults++
		}
	}
	return passed, len(p.Shots), faults
}

func AdmittedShots(p *Pacer) []Shot { passed, _, _ := p.Admitted(); return passed }
