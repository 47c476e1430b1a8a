//go:build !purego

package jsondoc

// skipPlain is skipPlainWords in SSE2, which every amd64 processor has. i must not be negative.
// Bit n of following says that the byte at at+n is special too. It omits no special byte before its highest bit.
// BenchmarkDimension measures it, and with -tags purego measures the Go version.
//
//go:noescape
func skipPlain(src []byte, i int) (at int, following uint32)
