// Package budget bounds the bytes that requests hold, and keeps one pool from taking the memory of the others.
//
// Each pool has an [Account], and each request a [Claim] on one. As the budget fills, the account that holds the most is
// first denied what only adds speed, and then what new requests need. The rest stays free for the other accounts.
// Each of those may hold a multiple of what is still free, as with the dynamic thresholds of a switch's shared buffer.
// So a second hung pool can't take the whole rest either. Nothing waits, and no request is evicted.
//
// The bytes are reservations, and the budget leaves room for caches and tables that may be empty. So an account may
// overdraw its level while the process has the memory, even if all of the overdraft were still to be filled.
package budget

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Need says how badly a request needs bytes. Like Hold, it is an alias, so that public signatures expose no internal type.
type Need = uint8

// The needs, from the first that is denied to the last.
const (
	Spare    Need = iota // for speed, such as a large window
	Normal               // for a new body
	Urgent               // for a small request, or for bytes that a peer was allowed to send
	Forced               // for memory that is in use already; never denied
	Document Need = 4    // flag for a parsed body, which also counts against Limits.Documents
	InUse    Need = 8    // flag for bytes that are allocated already, which an overdraft must not count twice
)

// Hold counts n bytes for a request, and reports whether the budget allows them. A negative n gives bytes back, and
// must have the same flags.
type Hold = func(n int, need Need) bool

// RequestOverhead is about what a waiting request takes besides its body: its goroutine, its headers and its state.
const RequestOverhead = 32 << 10

// Unlimited is a Hold that counts nothing.
func Unlimited(int, Need) bool { return true }

// Limits configure a Budget.
type Limits struct {
	All       int64 // bytes of all requests
	Documents int64 // part of those for parsed bodies
	Shared    bool  // whether there are several pools
	Process   int64 // memory limit of the process; 0 allows no overdraft
}

// The kinds of bytes. Those before allocated have a limit.
const (
	all = iota
	documents
	allocated
	kinds
)

// percents are the levels up to which the largest account may fill a limit, by Need.
type percents [Forced]int64

var (
	sharedLevels = [kinds]percents{all: {33, 67, 75}, documents: {50, 67, 67}}
	aloneLevels  = [kinds]percents{all: {50, 90, 100}, documents: {50, 100, 100}}
)

// processLevels are the levels up to which the memory in use and all reservations together may fill Limits.Process.
var processLevels = percents{Normal: 55, Urgent: 60}

// freeMultiples are how many times the free bytes any other account may hold, by Need.
var freeMultiples = [Forced]int64{1, 8, 16}

// Budget is the memory of all requests. It is safe for concurrent use, and must be configured before the first Hold.
type Budget struct {
	inUse  func() int64 // replacement of liveBytes in tests, or nil
	live   atomic.Pointer[reading]
	limits atomic.Pointer[Limits]
	active atomic.Pointer[[]*Account]
	held   [kinds]atomic.Int64

	mu       sync.Mutex
	accounts map[Owner]*Account
}

// Owner names an account. A route has one for the requests whose pool isn't known yet.
type Owner struct{ Pool, Route string }

// Account counts the bytes of one owner's requests.
type Account struct {
	budget *Budget
	owner  Owner
	held   [kinds]atomic.Int64
}

// Account returns an owner's account, which it creates if necessary.
func (b *Budget) Account(owner Owner) *Account {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.accounts == nil {
		b.accounts = map[Owner]*Account{}
	}
	if b.accounts[owner] == nil {
		b.accounts[owner] = &Account{budget: b, owner: owner}
	}
	return b.accounts[owner]
}

// Configure sets the limits and the accounts in use. Any other account stays only if it still holds bytes.
func (b *Budget) Configure(limits Limits, used []*Account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.accounts, func(_ Owner, a *Account) bool { return a.held[all].Load() == 0 })
	for _, a := range used {
		b.accounts[a.owner] = a
	}
	b.active.Store(new(slices.Collect(maps.Values(b.accounts))))
	b.limits.Store(&limits)
}

// Held returns the bytes that all requests hold.
func (b *Budget) Held() int64 { return b.held[all].Load() }

// Limits returns the current limits.
func (b *Budget) Limits() Limits { return *b.limits.Load() }

// Largest returns the owner that holds the most bytes, or the most in parsed bodies. It is zero if none holds any.
func (b *Budget) Largest(inDocuments bool) (owner Owner) {
	kind := all
	if inDocuments {
		kind = documents
	}
	var most int64
	for _, a := range *b.active.Load() {
		if held := a.held[kind].Load(); held > most {
			owner, most = a.owner, held
		}
	}
	return owner
}

func (a *Account) add(kind int, n int64) {
	a.held[kind].Add(n)
	a.budget.held[kind].Add(n)
}

// allows reports whether the account may keep what it holds now, of which the asking request has own bytes.
func (a *Account) allows(kind int, need Need, own int64) bool {
	limits := a.budget.limits.Load()
	limit := limits.All
	if kind == documents {
		limit = limits.Documents
	}
	levels := &aloneLevels
	if limits.Shared {
		levels = &sharedLevels
	}
	held, total := a.held[kind].Load(), a.budget.held[kind].Load()
	level := func(need Need) int64 { return limit / 100 * levels[kind][need] }
	if need == Forced || total <= level(need) {
		return true
	}
	reserved := total - a.budget.held[allocated].Load()
	if kind == all && a.budget.hasRoomFor(reserved, limits.Process/100*processLevels[need]) {
		return true
	}
	// What the largest account holds beyond its level doesn't come out of the others' share.
	largest := a.largestOther(kind)
	free := limit - total
	if kind == all {
		free += max(0, largest-level(Urgent))
	}
	if need != Spare && held <= own { // A single request may be as large as the free memory.
		return free >= 0
	}
	return held < largest && held <= freeMultiples[need]*free
}

// largestOther returns the most that any other account holds.
func (a *Account) largestOther(kind int) (most int64) {
	for _, other := range *a.budget.active.Load() {
		if other != a {
			most = max(most, other.held[kind].Load())
		}
	}
	return most
}
