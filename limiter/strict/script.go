package strict

import (
	"crypto/sha1"
	"embed"
	"encoding/hex"
	"strings"

	"weir/limiter"
)

//go:embed lua
var luaFiles embed.FS

// script joins the files in an order in which each can use the earlier ones.
var script = func() string {
	var joined strings.Builder
	for _, name := range []string{"head", "bucket", "window", "sliding", "seats", "kinds", "formers", "lengths", "chain"} {
		text, err := luaFiles.ReadFile("lua/" + name + ".lua")
		if err != nil {
			panic("BUG: strict: " + err.Error())
		}
		joined.Write(text)
	}
	return joined.String()
}()

var scriptSHA = func() string {
	sum := sha1.Sum([]byte(script))
	return hex.EncodeToString(sum[:])
}()

// stride is how many numbers the script returns for a step.
const stride = 5

// notCurrent is the refusedBy of a script that was passed no period with its now in it.
const notCurrent = -2

// modes of the script.
const (
	modeTake   = "take"
	modePeek   = "peek"
	modeGive   = "give"
	modeCharge = "charge"
	modeRenew  = "renew"
	modeForget = "forget"
)

// step is an Ask as it goes to the script.
type step struct {
	Ask
	key   string
	mark  Mark // modeGive: of what is given back; else only the seat's id
	alone bool // The script gets only the step's own key.

	isOwed bool // whether the correction follows a timeout, and is sent even while the breaker is open

	estimatesKey string // It is set if the policy tracks estimates, except in corrections.
}

// appendArgs appends what the script reads of a step. now is about the server's, in microseconds.
func (s *step) appendArgs(args []any, mode string, now int64, lease int64) []any {
	flags := 4 * int64(len(s.inherited()))
	if s.Soft {
		flags++
	}
	if s.Policy.mirror && mode != modePeek {
		flags += 32
	}
	if s.readsEstimates() {
		flags += 64
	}
	if s.readsLengths() {
		flags += 128
	}
	args = s.appendKindArgs(args, mode, flags, now, lease)
	if s.readsEstimates() {
		args = append(args, s.Estimate, lease, seatID(s.mark.seat))
	}
	if s.readsLengths() && mode == modeGive {
		args = append(args, s.mark.charged)
	}
	return args
}

// appendKindArgs appends the kind, the flags, the units and what the step's algorithm reads.
func (s *step) appendKindArgs(args []any, mode string, flags, now, lease int64) []any {
	p, n := s.Policy, s.N
	switch p.kind {
	case 't':
		if n > p.spec.Rate.Burst && mode != modeGive && mode != modeCharge {
			flags += 2
		}
		cost := p.cost(n)
		args = append(args, "t", flags, n, int64(p.num), p.full.us, int64(p.full.frac), cost.us, int64(cost.frac))
		args = append(args, p.middle...)
		if mode == modeGive {
			m := &s.mark
			first, rest := p.add(span{us: m.charged}, cost), int64(0)
			if n != m.n {
				rest = 1
			}
			args = append(args, m.tat.us, int64(m.tat.frac), first.us, int64(first.frac), m.given.us, int64(m.given.frac), m.born, rest)
		}
		return args
	case 'c':
		return append(args, "c", flags, n, p.spec.Rate.N, lease, seatID(s.mark.seat))
	case 'w':
		args = append(args, "w", flags, n)
		if p.spec.Algorithm == limiter.Quota {
			from, mid, till := p.periods(now)
			args = append(args, p.spec.Rate.N, int64(0), from, mid, till)
		} else {
			args = append(args, p.middle...)
		}
	case 's':
		args = append(args, "s", flags, n)
		args = append(args, p.middle...)
	}
	if mode == modeGive {
		args = append(args, s.mark.at)
	}
	return args
}

// command is the whole command for steps whose keys are in one slot, appended to args. at is "" but in tests.
func command(args []any, mode string, at any, steps []step, now, lease int64) []any {
	args = append(args, "evalsha", scriptSHA, nil)
	first := len(args)
	for i := range steps {
		s := &steps[i]
		args = s.Policy.appendKeys(args, s.key, s.inherited())
		if s.readsEstimates() {
			args = append(args, s.estimatesKey)
		}
		if s.readsLengths() {
			args = append(args, s.key+lengthsSuffix)
		}
	}
	args[first-1] = len(args) - first
	args = append(args, mode, at)
	for i := range steps {
		args = steps[i].appendArgs(args, mode, now, lease)
	}
	return args
}

// reply is what the script gave.
type reply struct {
	now       int64
	refusedBy int
	raw       [][stride]int64 // one a step
}

// chainError is the error with which the script has ended one chain.
type chainError string

func (e chainError) Error() string { return string(e) }
func (chainError) RedisError()     {}

// parseChain reads the reply for a chain of n steps from the start of list, and returns the rest.
func (r *reply) parseChain(now any, list []any, n int) (rest []any, err error) {
	if len(list) == 0 {
		return nil, errInvalidReply
	}
	if text, isError := list[0].(string); isError {
		return list[1:], chainError(text)
	}
	number := func(v any) int64 {
		x, ok := v.(int64)
		if !ok {
			err = errInvalidReply
		}
		return x
	}
	r.now = number(now)
	r.refusedBy = int(number(list[0]))
	r.raw = r.raw[:0]
	rest = list[1:]
	if r.refusedBy == notCurrent {
		return rest, err
	}
	if len(rest) < n*stride || r.refusedBy >= n {
		return nil, errInvalidReply
	}
	for range n {
		var raw [stride]int64
		for i := range raw {
			raw[i] = number(rest[i])
		}
		r.raw = append(r.raw, raw)
		rest = rest[stride:]
	}
	return rest, err
}
