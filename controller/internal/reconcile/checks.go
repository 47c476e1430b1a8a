package reconcile

import (
	"crypto/sha256"

	"weir/controller/internal/translate"
	"weir/internal/config"
)

// checkCache remembers the validations of the last pass. Most passes change no configuration, or only one Gateway's.
type checkCache struct {
	previous, current map[[sha256.Size]byte]config.Faults
}

func (c *checkCache) check(text []byte) config.Faults {
	sum := sha256.Sum256(text)
	faults, isKnown := c.previous[sum]
	if !isKnown {
		faults = translate.Check(text)
	}
	if c.current == nil {
		c.current = map[[sha256.Size]byte]config.Faults{}
	}
	c.current[sum] = faults
	return faults
}

// forgetUnused ends a pass.
func (c *checkCache) forgetUnused() {
	c.previous = c.current
	c.current = nil
}
