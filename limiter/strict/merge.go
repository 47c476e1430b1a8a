package strict

import (
	"slices"
)

// maxMergedSteps bounds the steps of a merged command, because Redis serves nobody else while a script runs.
const maxMergedSteps = 64

const (
	firstKey  = 3 // index in a command, after EVALSHA, the checksum and the number of keys
	modeWords = 2 // mode and time, which come between the keys and the steps
)

func (c *call) keys() []any      { return c.args[firstKey : firstKey+c.args[firstKey-1].(int)] }
func (c *call) stepWords() []any { return c.args[firstKey+len(c.keys())+modeWords:] }

// merged is one run of the script for several calls, which then share its start-up cost.
type merged struct {
	calls []*call
	args  []any
}

// merge joins neighbors with the same mode, and may reorder them. With bySlot, each call stays on its own.
func merge(batch []*call, bySlot bool) (commands []merged) {
	for len(batch) > 0 {
		first := batch[0]
		count, steps := 1, len(first.steps)
		mayJoin := !bySlot && first.mode != modeRenew
		for mayJoin && count < len(batch) && batch[count].mode == first.mode {
			steps += len(batch[count].steps)
			if steps > maxMergedSteps {
				break
			}
			count++
		}
		commands = append(commands, join(batch[:count]))
		batch = batch[count:]
	}
	return commands
}

// join puts the calls with equal steps side by side, so that those steps are sent and parsed once.
func join(calls []*call) merged {
	first := calls[0]
	if len(calls) == 1 {
		return merged{calls: calls, args: first.args}
	}
	var words []any
	for rest := calls; len(rest) > 0; {
		steps, equal := rest[0].stepWords(), 1
		for i := 1; i < len(rest); i++ {
			if slices.Equal(rest[i].stepWords(), steps) {
				rest[equal], rest[i] = rest[i], rest[equal]
				equal++
			}
		}
		words = append(append(words, "*", equal), steps...)
		rest = rest[equal:]
	}
	args := make([]any, 0, firstKey+len(calls)*len(first.keys())+modeWords+len(words))
	args = append(args, first.args[:firstKey]...)
	for _, c := range calls {
		args = append(args, c.keys()...)
	}
	args[firstKey-1] = len(args) - firstKey
	args = append(args, first.args[firstKey+len(first.keys()):][:modeWords]...)
	return merged{calls: calls, args: append(args, words...)}
}

// deliver gives each call its part of a reply, or its error.
func (m merged) deliver(value any, err error) {
	list, _ := value.([]any)
	if err == nil && len(list) == 0 {
		err = errInvalidReply
	}
	rest := list[min(1, len(list)):]
	for _, c := range m.calls {
		c.err = err
		if err == nil {
			rest, c.err = c.reply.parseChain(list[0], rest, c.describedSteps())
		}
	}
}

// describedSteps returns how many steps the reply to c describes.
func (c *call) describedSteps() int {
	if c.mode == modeTake || c.mode == modePeek {
		return len(c.steps)
	}
	return 0
}
