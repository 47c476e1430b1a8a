package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// callgrindEnv keeps the collector and the runtime's signals out of the counts.
var callgrindEnv = []string{"GOMAXPROCS=1", "GOGC=off", "GODEBUG=asyncpreemptoff=1"}

// underCallgrind returns the command that runs args and counts nothing until countDuring.
// Callgrind crashes in Go's signal handlers, so a write to a closed connection must raise no signal.
func underCallgrind(out string, args ...string) []string {
	return append([]string{"env", "--block-signal=PIPE", "valgrind", "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes",
		"--compress-strings=no", "--callgrind-out-file=" + out}, args...)
}

// countDuring returns what a server from underCallgrind executes during load. It works once for each server.
func countDuring(ctx context.Context, s *server, out string, load func() error) (profile, error) {
	tell := func(command ...string) error {
		args := append([]string{"--pid=" + strconv.Itoa(s.pid())}, command...)
		if text, err := exec.CommandContext(ctx, "vgdb", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("vgdb %s: %w: %s", command[0], err, text)
		}
		return nil
	}
	if err := tell("instrumentation", "on"); err != nil {
		return nil, err
	}
	if err := load(); err != nil {
		return nil, err
	}
	if err := tell("dump"); err != nil {
		return nil, err
	}
	dump, err := os.Open(out + ".1")
	if err != nil {
		return nil, err
	}
	defer dump.Close()
	return parseProfile(dump)
}

// profile has the counts of each function, by its full name.
type profile map[string]functionCount

type functionCount struct {
	instructions int64 // without those of its callees
	calls        int64
}

// recursionMark is how callgrind names the deeper levels of a function. Goroutine switches look like recursion to it.
var recursionMark = regexp.MustCompile(`'\d+$`)

// parseProfile reads callgrind's format, with one position and one event on each cost line.
func parseProfile(r io.Reader) (profile, error) {
	p := profile{}
	var function, callee string
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		line := lines.Text()
		var err error
		switch key, value, _ := strings.Cut(line, "="); {
		case key == "fn":
			function = recursionMark.ReplaceAllString(value, "")
		case key == "cfn":
			callee = recursionMark.ReplaceAllString(value, "")
		case key == "calls":
			count := p[callee]
			err = addField(&count.calls, value, 0)
			p[callee] = count
			lines.Scan() // The next line has the callee's inclusive cost.
		case line != "" && strings.IndexByte("0123456789+-*", line[0]) >= 0:
			count := p[function]
			err = addField(&count.instructions, line, 1)
			p[function] = count
		}
		if err != nil {
			return nil, fmt.Errorf("callgrind's line %q: %w", line, err)
		}
	}
	return p, lines.Err()
}

// addField adds field i of a line to sum. The format leaves out trailing zeros.
func addField(sum *int64, line string, i int) error {
	fields := strings.Fields(line)
	if i >= len(fields) {
		return nil
	}
	n, err := strconv.ParseInt(fields[i], 10, 64)
	*sum += n
	return err
}

// occasional is the entry for weir's functions that not nearly every request calls. It is no part of weir's own count, because
// timers and samples depend on how long the run takes.
const occasional = "occasional work in weir"

// perRequest returns the instructions for one of n requests, by function.
func (p profile) perRequest(n int64) costs {
	all := costs{}
	for name, count := range p {
		each := float64(count.instructions) / float64(n)
		if 100*count.calls >= 99*n {
			all[name] = each
		} else if isOwn(name) {
			all[occasional] += each
		}
	}
	return all
}
