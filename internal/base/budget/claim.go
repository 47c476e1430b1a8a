package budget

import "sync"

// Claim is the bytes that one request holds. It is safe for concurrent use, and reusable after Close.
// Until Open, it allows everything and counts nothing.
type Claim struct {
	mu      sync.Mutex
	account *Account
	held    [kinds]int64
	denied  [kinds]bool
}

// Open makes a the claim's account, and moves the claim's bytes there. If a can't take them, it changes nothing and
// reports false.
func (c *Claim) Open(a *Account, need Need) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous := c.account
	if previous == nil { // A closed claim holds nothing.
		c.account = a
		return true
	}
	c.moveLocked(a)
	for kind, n := range c.held[:allocated] {
		if n > 0 && a != previous && !c.allowedLocked(kind, need) {
			c.moveLocked(previous)
			return false
		}
	}
	return true
}

func (c *Claim) moveLocked(to *Account) {
	for kind, n := range c.held {
		if n != 0 && to != c.account {
			c.account.held[kind].Add(-n)
			to.held[kind].Add(n)
		}
	}
	c.account = to
}

// Hold is the request's [Hold]. With 0 bytes, it reports whether the account is within the level of that need.
func (c *Claim) Hold(n int, need Need) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.account == nil {
		return true
	}
	flags := need & (Document | InUse)
	need &^= flags
	isDocument := flags&Document != 0

	// The bytes count before the check, so that concurrent requests can't pass it together.
	c.addLocked(int64(n), flags)
	if n < 0 {
		return true
	}
	overall := need
	if isDocument { // Large windows may fill the spare level, and must not keep documents out.
		overall = max(need, Normal)
	}
	ok := c.allowedLocked(all, overall) && (!isDocument || c.allowedLocked(documents, need))
	if !ok {
		c.addLocked(-int64(n), flags)
	}
	return ok
}

func (c *Claim) addLocked(n int64, flags Need) {
	c.held[all] += n
	c.account.add(all, n)
	if flags&Document != 0 {
		c.held[documents] += n
		c.account.add(documents, n)
	}
	if flags&InUse != 0 {
		c.held[allocated] += n
		c.account.add(allocated, n)
	}
}

func (c *Claim) allowedLocked(kind int, need Need) bool {
	ok := c.account.allows(kind, need, c.held[kind])
	if !ok && need != Spare {
		c.denied[kind] = true
	}
	return ok
}

// HitOverallLimit reports whether Limits.All has caused a denial.
func (c *Claim) HitOverallLimit() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.denied[all]
}

// Close gives back all bytes.
func (c *Claim) Close() {
	c.mu.Lock()
	if c.held != [kinds]int64{} {
		for kind, n := range c.held {
			if n != 0 {
				c.account.add(kind, -n)
			}
		}
		c.held = [kinds]int64{}
	}
	c.account = nil
	c.denied = [kinds]bool{}
	c.mu.Unlock()
}
