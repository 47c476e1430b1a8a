package budget

import (
	"runtime"
	"sync"
	"testing"
)

func threePools(limits Limits) (b *Budget, hung, second, healthy *Account) {
	b = new(Budget)
	hung = b.Account(Owner{Pool: "hung"})
	second = b.Account(Owner{Pool: "second"})
	healthy = b.Account(Owner{Pool: "healthy"})
	b.Configure(limits, []*Account{hung, second, healthy})
	return b, hung, second, healthy
}

func claimOn(a *Account) *Claim {
	c := new(Claim)
	c.Open(a, Forced)
	return c
}

// fill adds requests of one byte until one is denied, and returns what the account then holds.
func fill(a *Account, need Need) int64 {
	for claimOn(a).Hold(1, need) {
	}
	return a.held[all].Load()
}

func expect(t *testing.T, what string, got, want int64) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %d, want %d", what, got, want)
	}
}

func TestLargestPoolIsSlowedAndThenRefused(t *testing.T) {
	b, hung, second, healthy := threePools(Limits{All: 1000, Shared: true})
	expect(t, "spare bytes of the hung pool", fill(hung, Spare), 330)
	expect(t, "with its new bodies", fill(hung, Normal), 670)
	expect(t, "with its small requests", fill(hung, Urgent), 750)
	if got := b.Largest(false); got.Pool != "hung" {
		t.Errorf("%+v holds the most, want the hung pool", got)
	}
	expect(t, "spare bytes of a second pool", fill(second, Spare), 125)
	expect(t, "once that hangs too", fill(second, Normal), 222)
	expect(t, "what is left for a third pool", fill(healthy, Normal), 24)
}

func TestOverdraftFollowsTheMemoryInUse(t *testing.T) {
	b, busy, other, _ := threePools(Limits{All: 1000, Documents: 300, Shared: true, Process: 4000})
	inUse := int64(1600)
	b.inUse = func() int64 { return inUse }
	expect(t, "new bodies in a full process", fill(busy, Normal), 670)
	inUse = 200
	expect(t, "with 2,000 bytes below the ceiling", fill(busy, Normal), 2000)
	expect(t, "spare bytes", fill(busy, Spare), 2000)
	expect(t, "with small requests", fill(busy, Urgent), 2200)
	inUse = 3500
	expect(t, "another pool, once the process is full", fill(other, Normal), 222)

	b, only, _, _ := threePools(Limits{All: 1000, Documents: 300, Process: 1 << 40})
	b.inUse = func() int64 { return 0 }
	expect(t, "documents, which have their own limit", fill(only, Normal|Document), 300)
}

func TestOverdraftCountsAllocatedBytesOnce(t *testing.T) {
	b, busy, other, _ := threePools(Limits{All: 1000, Documents: 300, Shared: true, Process: 4000})
	inUse := int64(2200)
	b.inUse = func() int64 { return inUse }
	running := claimOn(other)
	running.Hold(500, Forced|InUse)
	if !running.Open(busy, Normal) {
		t.Fatal("the claim can't move to another account")
	}
	expect(t, "in a full process, they count against the level", fill(busy, Normal), 670)
	inUse = 700
	expect(t, "with 1,500 bytes below the ceiling", fill(busy, Normal), 500+1500)
	running.Close()
	expect(t, "once they are given back, but still in use", fill(busy, Normal), 1500)
}

func TestLiveBytesLeaveOutGarbage(t *testing.T) {
	const size = 64 << 20
	kept := make([]byte, size)
	runtime.GC()
	with := liveBytes()
	runtime.KeepAlive(kept)
	runtime.GC()
	if without := liveBytes(); with < size || without > with-size/2 {
		t.Errorf("got %d live bytes with a slice of %d, and %d after it", with, size, without)
	}
}

func TestOnlyPoolGetsTheWholeBudget(t *testing.T) {
	_, only, _, _ := threePools(Limits{All: 1000, Documents: 300})
	expect(t, "documents", fill(only, Normal|Document), 300)
	expect(t, "all bytes", fill(only, Urgent), 1000)
}

func TestDocumentsAreSharedToo(t *testing.T) {
	b, hung, _, healthy := threePools(Limits{All: 10_000, Documents: 1000, Shared: true})
	expect(t, "documents of the hung pool", fill(hung, Normal|Document), 670)
	if got := b.Largest(true); got.Pool != "hung" {
		t.Errorf("%+v holds the most documents, want the hung pool", got)
	}
	expect(t, "documents of another pool", fill(healthy, Normal|Document), 293)
	expect(t, "all bytes of the hung pool", fill(hung, Normal), 6700-293)
}

func TestSingleRequestMayTakeAllThatIsFree(t *testing.T) {
	_, a, _, _ := threePools(Limits{All: 1000, Shared: true})
	c := claimOn(a)
	if !c.Hold(600, Normal) || !c.Hold(400, Normal) || c.Hold(1, Urgent) {
		t.Errorf("the request got %d bytes, want exactly 1000", c.held[all])
	}
}

func TestMoveToAFullPoolChangesNothing(t *testing.T) {
	b, hung, route, healthy := threePools(Limits{All: 1000, Documents: 1000, Shared: true})
	fill(hung, Normal)
	c := claimOn(route)
	c.Hold(50, Normal|Document)
	if c.Open(hung, Normal) {
		t.Error("the hung pool took the request, want a denial")
	}
	expect(t, "bytes left at the route", route.held[documents].Load(), 50)
	if !c.Open(healthy, Normal) || !new(Claim).Open(hung, Normal) {
		t.Error("a healthy pool or a request without bytes was denied")
	}
	expect(t, "bytes at the healthy pool", healthy.held[all].Load(), 50)
	c.Close()
	expect(t, "all bytes after the request", b.Held(), 670)
	expect(t, "documents after the request", b.held[documents].Load(), 0)
}

func TestRemovedPoolStillCountsAsTheLargest(t *testing.T) {
	b, hung, second, healthy := threePools(Limits{All: 1000, Shared: true})
	fill(hung, Normal)
	b.Configure(b.Limits(), []*Account{healthy})
	expect(t, "bytes of the remaining pool", fill(healthy, Normal), 293)
	if b.Account(Owner{Pool: "second"}) == second {
		t.Error("an empty, removed account was kept")
	}
}

func TestConcurrentRequestsStayWithinTheBudget(t *testing.T) {
	b, hung, second, healthy := threePools(Limits{All: 10_000, Shared: true})
	var requests sync.WaitGroup
	for _, a := range []*Account{hung, hung, hung, second, second, healthy} {
		requests.Go(func() { fill(a, Urgent) })
	}
	requests.Wait()
	if held := b.Held(); held > 10_000 || held < 7000 {
		t.Errorf("requests hold %d bytes, want 7,000 to 10,000", held)
	}
}

func TestForcedBytesLeaveTheOthersTheirShare(t *testing.T) {
	_, hung, _, healthy := threePools(Limits{All: 1000, Shared: true})
	claimOn(hung).Hold(1100, Forced)
	expect(t, "bytes of the healthy pool", fill(healthy, Normal), 222)
}

func TestLargeWindowsRefuseNoBatch(t *testing.T) {
	_, busy, _, _ := threePools(Limits{All: 1000, Documents: 1000, Shared: true})
	fill(busy, Spare)
	expect(t, "bytes with spare documents", fill(busy, Spare|Document), 670)
}
