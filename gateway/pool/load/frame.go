package load

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"weir/balancer"
	"weir/internal/base/mono"
)

// The gateways of a cluster tell each other their loads and open breakers. These are only hints: a peer's load counts only in the
// mean of all gateways, and no peer can open a breaker here.
//
//	frame   = version(1) node(8) load pool...
//	pool    = text(name) load breaker... 0
//	breaker = text(address) state(1)
//	load    = hundredths(2)
//	text    = length(1) bytes
const (
	frameVersion = 1
	frameHeader  = 11   // bytes before the pools
	maxFrame     = 1200 // bytes
)

var errFrame = errors.New("a load report from another gateway is malformed or has an unknown version")

// AppendFrame appends the frame of this gateway, whose id is self. It leaves out pools with nothing to report, and what does not fit.
func (m *Monitor) AppendFrame(b []byte, self uint64) []byte {
	b = binary.BigEndian.AppendUint64(append(b, frameVersion), self)
	s := m.current.Load()
	if !s.hints {
		return appendLoad(b, 0)
	}
	b = appendLoad(b, m.node.last().Own)
	for _, p := range s.pools {
		load, open := p.gauge.last().Own, p.balancer.AppendBreakers(nil)
		if load < 0.01 && len(open) == 0 || len(p.name) > 255 || len(b)+len(p.name)+4 > maxFrame {
			continue
		}
		b = appendLoad(appendText(b, p.name), load)
		for _, o := range open {
			if len(b)+len(o.Address)+3 <= maxFrame && len(o.Address) <= 255 {
				b = append(appendText(b, o.Address), byte(o.State))
			}
		}
		b = append(b, 0)
	}
	return b
}

// calmLoad is the load below which a gateway's exact figure hardly changes the fleet's mean.
const calmLoad = 0.25

// IsCalm reports whether a frame has only a low load. Its receivers keep it longer, so it can be repeated less often.
func IsCalm(frame []byte) bool { return len(frame) == frameHeader && readLoad(frame[9:]) < calmLoad }

// Hear takes in another gateway's frame. It skips unknown pools. A malformed frame has no effect.
func (m *Monitor) Hear(frame []byte, now mono.Time) error {
	if len(frame) < frameHeader || frame[0] != frameVersion {
		return errFrame
	}
	pools, err := parsePools(frame[frameHeader:])
	if err != nil {
		return err
	}
	node, loads := binary.BigEndian.Uint64(frame[1:]), map[string]float64{}
	if s := m.current.Load(); s.hints {
		loads[wholeNode] = readLoad(frame[9:])
		for _, r := range pools {
			if i := slices.IndexFunc(s.pools, func(p *Pool) bool { return p.name == r.name }); i >= 0 {
				loads[r.name] = r.load
				for _, o := range r.open {
					s.pools[i].balancer.Hear(o.Address, node, o.State, now)
				}
			}
		}
	}
	m.peers.put(node, report{loads: loads, at: now, isCalm: IsCalm(frame)})
	return nil
}

// poolReport is what a frame says about one pool.
type poolReport struct {
	name string
	load float64
	open []balancer.PeerBreaker
}

func parsePools(b []byte) (pools []poolReport, err error) {
	for ; len(b) > 0; b = b[1:] {
		end := 1 + int(b[0])
		if end == 1 || len(b) < end+3 { // a load follows, and at least the final 0
			return nil, errFrame
		}
		r := poolReport{name: string(b[1:end]), load: readLoad(b[end:])}
		for b = b[end+2:]; b[0] != 0; b = b[end+1:] {
			if end = 1 + int(b[0]); len(b) < end+2 { // a state follows, and at least the final 0
				return nil, errFrame
			}
			r.open = append(r.open, balancer.PeerBreaker{Address: string(b[1:end]), State: balancer.BreakerState(b[end])})
		}
		pools = append(pools, r)
	}
	return pools, nil
}

func appendText(b []byte, s string) []byte { return append(append(b, byte(len(s))), s...) }

func appendLoad(b []byte, load float64) []byte {
	return binary.BigEndian.AppendUint16(b, uint16(min(100*load, math.MaxUint16)))
}

func readLoad(b []byte) float64 { return float64(binary.BigEndian.Uint16(b)) / 100 }
