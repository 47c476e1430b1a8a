package hugepage

import (
	"context"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/prometheus/procfs"

	"golang.org/x/sys/unix"
)

const exampleMaps = `00400000-00900000 r-xp 00000000 fe:00 71 /usr/bin/weir
00900000-01000000 r--p 00500000 fe:00 71 /usr/bin/weir
c000000000-c000600000 rw-p 00000000 00:00 0
c000600000-c004000000 ---p 00000000 00:00 0
7f0000000000-7f0000400000 rw-p 00000000 fe:00 95 /var/lib/weir/usage.db
`

func TestOnlyCodeAndDenseHeapAreCandidates(t *testing.T) {
	dir := t.TempDir()
	os.Mkdir(dir+"/7", 0o700)
	os.WriteFile(dir+"/7/maps", []byte(exampleMaps), 0o600)
	proc, _ := procfs.NewFS(dir)
	process, _ := proc.Proc(7)
	maps, err := process.ProcMaps()
	if err != nil {
		t.Fatal(err)
	}
	got := candidates(codeAndHeap(maps), func(address uint64) bool { return address != 0xc000200000 })
	if want := []uint64{0x400000, 0x600000, 0xc000000000, 0xc000400000}; !slices.Equal(got, want) {
		t.Errorf("the candidates are %x, want %x", got, want)
	}
}

func TestALargeHeapGetsOnlyItsLowestPages(t *testing.T) {
	got := candidates([]mapping{{start: size, end: 1000 * size}}, func(uint64) bool { return true })
	if len(got) != mostOfHeap || got[0] != size {
		t.Errorf("the candidates are %x", got)
	}
}

func TestHalfResident(t *testing.T) {
	pagemap, err := os.Open("/proc/self/pagemap")
	if err != nil {
		t.Skip(err)
	}
	defer pagemap.Close()
	memory, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(memory) })
	_ = unix.Madvise(memory, unix.MADV_NOHUGEPAGE) // It fails only on a kernel without huge pages.
	page := os.Getpagesize()
	for touched, want := range []bool{false, false, true} {
		for at := 0; at < touched*size/4; at += page {
			memory[at] = 1
		}
		if got := isHalfResident(pagemap, uint64(uintptr(unsafe.Pointer(&memory[0]))), uint64(page)); got != want {
			t.Errorf("with %d quarters resident: %v", touched, got)
		}
	}
}

func TestOperatorsCanTurnItOff(t *testing.T) {
	const usual = "always [madvise] never\n"
	if isTurnedOff(usual, "") || !isTurnedOff("always madvise [never]\n", "") || !isTurnedOff(usual, "gctrace=1,disablethp=1") {
		t.Error("only [never] and disablethp=1 turn huge pages off")
	}
}

func TestOnlyManyRequestsAreLoad(t *testing.T) {
	for perLook, want := range map[int]bool{busyFrom - 1: false, busyFrom: true} {
		synctest.Test(t, func(t *testing.T) {
			var a Advisor
			ctx, cancel := context.WithCancel(t.Context())
			isBusy := make(chan bool, 1)
			go func() { isBusy <- a.awaitLoad(ctx) }()
			for range 10 {
				synctest.Wait()
				for range perLook {
					a.NoteRequest()
				}
				time.Sleep(lookEvery)
			}
			cancel()
			if got := <-isBusy; got != want {
				t.Errorf("%d requests between two looks: busy is %v", perLook, got)
			}
		})
	}
}
