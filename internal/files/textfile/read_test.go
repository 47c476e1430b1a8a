package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadStopsAtTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "input")
	for size, fits := range map[int]bool{0: true, 2048: true, 2049: false} {
		text := strings.Repeat("x", size)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		fromFile, fileErr := ReadFile(path, 2048)
		fromStream, streamErr := ReadAll(strings.NewReader(text), 2048)
		if fits && (fileErr != nil || streamErr != nil || string(fromFile) != text || string(fromStream) != text) {
			t.Errorf("%d bytes: %v, %v", size, fileErr, streamErr)
		}
		if !fits && (!errors.Is(streamErr, ErrTooLarge) || fileErr.Error() != path+": larger than the limit of 2 KiB") {
			t.Errorf("%d bytes: %v, %v", size, fileErr, streamErr)
		}
	}
	if _, err := ReadFile("/dev/zero", 2048); !errors.Is(err, ErrTooLarge) {
		t.Errorf("an endless file: %v", err)
	}
}
