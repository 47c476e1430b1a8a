// The build adds this file to package main. SIGUSR1 begins a recording, and SIGUSR2 writes it to the file $LOCKS_FILE.

package main

import (
	"encoding/json"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

type acquisition struct {
	lock  uintptr
	stack [4]uintptr
}

var (
	isRecording  atomic.Bool
	acquisitions [1 << 22]acquisition
	acquired     atomic.Int64
)

func init() {
	runtime.OnLock = recordLock
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGUSR1, syscall.SIGUSR2)
	go func() {
		<-signals
		isRecording.Store(true)
		saveJSON(os.Getenv("LOCKS_FILE")+".started", nil)
		<-signals
		isRecording.Store(false)
		time.Sleep(100 * time.Millisecond) // The last entries are still being written.
		saveJSON(os.Getenv("LOCKS_FILE"), countLocks())
	}()
}

func recordLock(lock uintptr) {
	if isRecording.Load() {
		a := &acquisitions[acquired.Add(1)-1]
		a.lock = lock
		runtime.Callers(2, a.stack[:])
	}
}

// countLocks returns how often each function has taken each lock.
func countLocks() map[string]map[uintptr]int {
	counts := map[string]map[uintptr]int{}
	names := map[[4]uintptr]string{}
	for _, a := range acquisitions[:acquired.Load()] {
		if names[a.stack] == "" {
			names[a.stack] = lockingFunction(a.stack[:])
		}
		name := names[a.stack]
		if counts[name] == nil {
			counts[name] = map[uintptr]int{}
		}
		counts[name][a.lock]++
	}
	return counts
}

// lockingFunction returns the first function outside the runtime and package sync.
func lockingFunction(stack []uintptr) string {
	frames := runtime.CallersFrames(stack)
	for {
		f, more := frames.Next()
		if !more || !(strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "sync.")) {
			return strings.TrimPrefix(f.Function, "weir/")
		}
	}
}

func saveJSON(path string, value any) {
	text, _ := json.Marshal(value)
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		panic(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		panic(err)
	}
}
