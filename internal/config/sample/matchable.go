package sample

import "regexp/syntax"

// position is where in a path a match stands.
type position uint8

const (
	atStart position = iota
	inside
	atEnd
)

// MatchesSomePath reports whether a regular expression may match a request's path. If it is false, no path does.
func MatchesSomePath(expression string) bool {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return false
	}
	s := pathSearch{program: program, visited: make([][3]bool, len(program.Inst))}
	return s.reachesMatch(uint32(program.Start), atStart) || s.reachesMatch(uint32(program.Start), inside)
}

// pathSearch runs a program on all paths at once.
type pathSearch struct {
	program *syntax.Prog
	visited [][3]bool // by instruction and position
}

func (s *pathSearch) reachesMatch(pc uint32, at position) bool {
	if s.visited[pc][at] {
		return false
	}
	s.visited[pc][at] = true
	switch inst := &s.program.Inst[pc]; inst.Op {
	case syntax.InstMatch:
		return true
	case syntax.InstFail:
		return false
	case syntax.InstAlt, syntax.InstAltMatch:
		return s.reachesMatch(inst.Out, at) || s.reachesMatch(inst.Arg, at)
	case syntax.InstCapture, syntax.InstNop:
		return s.reachesMatch(inst.Out, at)
	case syntax.InstEmptyWidth:
		switch syntax.EmptyOp(inst.Arg) {
		case syntax.EmptyBeginText, syntax.EmptyBeginLine:
			return at == atStart && s.reachesMatch(inst.Out, at)
		case syntax.EmptyEndText, syntax.EmptyEndLine:
			return at != atStart && s.reachesMatch(inst.Out, atEnd)
		}
		return s.reachesMatch(inst.Out, at)
	default:
		return acceptsPathByte(inst, at) && s.reachesMatch(inst.Out, inside)
	}
}

func acceptsPathByte(inst *syntax.Inst, at position) bool {
	if at == atStart {
		return inst.MatchRune('/') || inst.MatchRune('*') // The latter is the target of OPTIONS *.
	}
	for c := '!'; c <= '~' && at == inside; c++ {
		if c != '?' && c != '#' && inst.MatchRune(c) {
			return true
		}
	}
	return false
}
