//go:build !amd64 || purego

package jsondoc

func skipPlain(src []byte, i int) int { return skipPlainWords(src, i) }
