//go:build !purego

package jsondoc

// skipPlain is skipPlainWords in SSE2, which every amd64 processor has. i must not be negative.
// BenchmarkDimension measures it, and with -tags purego measures the Go version.
//
//go:noescape
func skipPlain(src []byte, i int) int
