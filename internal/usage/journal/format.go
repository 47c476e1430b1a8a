package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"time"
)

// A file is magic, followed by entries. Each entry is a header and its data. The header's numbers are big-endian:
//
//	marker   4 bytes
//	CRC-32C  4 bytes, of the rest of the entry
//	length   4 bytes, of the data
//	number   8 bytes
//	time     8 bytes, Unix nanoseconds
const (
	family     = "weir journal "
	magic      = family + "1\n"
	marker     = "\xffwj\xfe"
	headerSize = 28
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendEntry(b []byte, number uint64, at time.Time, data []byte) []byte {
	start := len(b)
	b = append(b, marker+"\x00\x00\x00\x00"...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(data)))
	b = binary.BigEndian.AppendUint64(b, number)
	b = binary.BigEndian.AppendUint64(b, uint64(at.UnixNano()))
	b = append(b, data...)
	binary.BigEndian.PutUint32(b[start+4:], crc32.Checksum(b[start+8:], castagnoli))
	return b
}

// parse returns a file's intact entries with numbers above after. Damage costs only the entries that it touches.
func parse(series string, b []byte, after uint64) (entries []Entry) {
	for {
		i := bytes.Index(b, []byte(marker))
		if i < 0 || len(b)-i < headerSize {
			return entries
		}
		b = b[i:]
		end := headerSize + int64(binary.BigEndian.Uint32(b[8:]))
		if end > int64(len(b)) || crc32.Checksum(b[8:end], castagnoli) != binary.BigEndian.Uint32(b[4:]) {
			b = b[len(marker):]
			continue
		}
		if number := binary.BigEndian.Uint64(b[12:]); number > after {
			after = number
			entries = append(entries, Entry{series, number, time.Unix(0, int64(binary.BigEndian.Uint64(b[20:]))), b[headerSize:end:end]})
		}
		b = b[end:]
	}
}

// otherVersion reports whether a file is in a format that this version cannot read.
func otherVersion(b []byte) bool {
	return len(b) >= len(magic) && bytes.HasPrefix(b, []byte(family)) && !bytes.HasPrefix(b, []byte(magic))
}
