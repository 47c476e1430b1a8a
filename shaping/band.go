package shaping

// Band is a request's priority. Higher bands are served first.
type Band uint8

const (
	Critical Band = iota // the highest
	High
	Normal
	Low
	Bands = 4
)
