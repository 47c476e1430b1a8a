// Command weir is an API gateway: one binary in front of upstream APIs.
package main

import (
	"os"
	"runtime"
	_ "time/tzdata" // quotas name time zones that the machine may lack

	"weir/internal/base/release"
	"weir/internal/cli"
)

// version can be replaced at link time, with -X main.version.
var version = release.Version

// Linux delivers a signal to the first thread, even if that thread is stuck writing to a hung disk; SIGTERM would go unnoticed.
// So the first thread is reserved for the main goroutine, which only waits for signals.
func init() { runtime.LockOSThread() }

func main() { os.Exit(cli.Execute(version, os.Args[1:])) }
