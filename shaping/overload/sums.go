package overload

import "math"

// sums adds up responses. R is a response's latency, and B the mean of its group without a queue, both in ns.
type sums struct {
	count   float64
	crowd   float64
	latency float64 // ΣR
	usual   float64 // ΣB

}

func (s *sums) add(latency, usual float64, crowd int) {
	s.count++
	s.crowd += float64(crowd)
	s.latency += latency
	s.usual += usual
}

func (s *sums) mean() float64      { return s.latency / max(1, s.count) }
func (s *sums) meanUsual() float64 { return s.usual / max(1, s.count) }
func (s *sums) meanCrowd() float64 { return s.crowd / max(1, s.count) }

// delay returns by how many ns the responses took longer than usual.
func (s *sums) delay() float64 { return s.mean() - s.meanUsual() }

// stretch returns how many times longer than usual the responses took.
func (s *sums) stretch() float64 { return max(1, s.latency) / max(1, s.usual) }

// trend is a least-squares line through points.
type trend struct{ n, x, y, xx, xy, yy float64 }

func (t *trend) add(x, y float64) {
	t.n++
	t.x += x
	t.y += y
	t.xx += x * x
	t.xy += x * y
	t.yy += y * y
}

// slope returns the line's slope and its standard error, which is infinite if the points don't determine a line.
func (t *trend) slope() (slope, noise float64) {
	spread := t.xx - t.x*t.x/t.n
	if t.n < few || spread < 0.001*t.n {
		return 0, math.Inf(1)
	}
	slope = (t.xy - t.x*t.y/t.n) / spread
	residuals := t.yy - t.y*t.y/t.n - slope*slope*spread
	return slope, math.Sqrt(max(0, residuals) / (t.n - 2) / spread)
}

// variance returns that of x.
func (t *trend) variance() float64 { return (t.xx - t.x*t.x/t.n) / t.n }

// scatter returns the variance of y.
func (t *trend) scatter() float64 { return (t.yy - t.y*t.y/t.n) / t.n }
