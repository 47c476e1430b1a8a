package jsondoc

import (
	"encoding/binary"
	"math/bits"
)

// SkipPlain returns the first place at or behind i that is a quote, a backslash or a control byte, or else the end of src.
func SkipPlain(src []byte, i int) int {
	i, _ = skipPlain(src, i)
	return i
}

// skipPlainWords is SkipPlain in Go.
func skipPlainWords(src []byte, i int) int {
	for ; i+16 <= len(src); i += 16 {
		words := src[i : i+16 : i+16]
		first := specialBytes(binary.LittleEndian.Uint64(words))
		second := specialBytes(binary.LittleEndian.Uint64(words[8:]))
		if first|second == 0 {
			continue
		}
		if first != 0 {
			return i + bits.TrailingZeros64(first)/8
		}
		return i + 8 + bits.TrailingZeros64(second)/8
	}
	// Slow path: the end of the document.
	for i < len(src) && src[i] != '"' && src[i] != '\\' && src[i] >= ' ' {
		i++
	}
	return i
}

// specialBytes sets the high bit of the first byte in w that is a quote, a backslash or a control byte. Higher bits mean nothing.
// Subtracting n from an ASCII byte sets that bit if the byte is below n. Flipping bit 1 puts the quote next to the control bytes.
func specialBytes(w uint64) uint64 {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	quoteOrControl := (w ^ ones*2) - ones*0x21
	backslash := (w ^ ones*'\\') - ones
	return (quoteOrControl | backslash) &^ w & highBits
}
