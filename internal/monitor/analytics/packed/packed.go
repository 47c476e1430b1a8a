// Package packed stores a fixed list of numbers and arrays as a version byte, the fields in little-endian order, and a CRC-32.
package packed

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Marshal encodes fields, which point to values of a fixed size or are slices of them.
func Marshal(version byte, fields []any) (data []byte, err error) {
	data = append(make([]byte, 0, size(fields)), version)
	for _, f := range fields {
		if data, err = binary.Append(data, binary.LittleEndian, f); err != nil {
			return nil, err
		}
	}
	return binary.LittleEndian.AppendUint32(data, crc32.ChecksumIEEE(data)), nil
}

// Unmarshal fills fields from what Marshal returned. Damaged data leaves them unchanged.
func Unmarshal(data []byte, version byte, fields []any) error {
	if len(data) > 0 && data[0] != version {
		return fmt.Errorf("the stored state has version %d, but this release of weir reads version %d", data[0], version)
	}
	end := len(data) - crc32.Size
	if len(data) != size(fields) || binary.LittleEndian.Uint32(data[end:]) != crc32.ChecksumIEEE(data[:end]) {
		return errors.New("the stored state is damaged")
	}
	data = data[1:]
	for _, f := range fields {
		n, err := binary.Decode(data, binary.LittleEndian, f)
		if err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

func size(fields []any) int {
	n := 1 + crc32.Size
	for _, f := range fields {
		n += binary.Size(f)
	}
	return n
}
