//go:build !amd64 || purego

package jsondoc

func skipPlain(src []byte, i int) (at int, following uint32) { return skipPlainWords(src, i), 0 }
