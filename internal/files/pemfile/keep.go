package pemfile

import (
	"crypto/tls"
	"sync"
)

// Source names a certificate with its key, or a CA file if Key is empty.
type Source struct{ Cert, Key string }

// Paths returns the source's files.
func (s Source) Paths() []string {
	if s.Key == "" {
		return []string{s.Cert}
	}
	return []string{s.Cert, s.Key}
}

// Content is what a Source held when it was usable.
type Content struct {
	Bundle *Bundle
	Pair   *tls.Certificate // nil for a CA file
}

// kept has the Content of each Source. It belongs to the process, as the files do.
var kept sync.Map

// Keep makes [FollowRoots] and [FollowKeyPair] start from content, instead of failing, while the source is unusable.
// A running gateway builds its clients again for a renewed secret or a stored change, which a broken file must not block.
func Keep(source Source, content Content) { kept.Store(source, content) }

// Forget undoes Keep.
func Forget(source Source) { kept.Delete(source) }

// Kept returns what Keep was given last.
func Kept(source Source) (Content, bool) {
	value, _ := kept.Load(source)
	content, ok := value.(Content)
	return content, ok
}
