package overlay

import (
	"fmt"
	"strconv"
	"strings"
)

// longList is the length from which an address list is reduced to its changes before it is compared value by value.
const longList = 100

// listChanges finds the changes of long address lists. It compares each pair of lists once, however many routes share it.
type listChanges struct {
	most   int // It bounds the changed items of a list.
	byPair map[[2]*[]string]*listChange
	byPath map[string]*listChange
}

// listChange has the items that only the old list has, and those that only the new one has.
type listChange struct{ was, now listPart }

type listPart struct {
	items   []string
	indexes []int // in the whole list
}

func newListChanges(most int) *listChanges {
	return &listChanges{most: most, byPair: map[[2]*[]string]*listChange{}, byPath: map[string]*listChange{}}
}

// reduce returns two versions of the list at path without their common items. Either may be nil. Short lists stay as they are.
func (c *listChanges) reduce(path string, was, now *[]string) (_, _ *[]string) {
	old, next := itemsOf(was), itemsOf(now)
	if max(len(old), len(next)) < longList {
		return was, now
	}
	pair := [2]*[]string{was, now}
	if c.byPair[pair] == nil {
		c.byPair[pair] = &listChange{was: c.without(old, next), now: c.without(next, old)}
	}
	change := c.byPair[pair]
	c.byPath[path] = change
	return &change.was.items, &change.now.items
}

func itemsOf(list *[]string) []string {
	if list == nil {
		return nil
	}
	return *list
}

// without returns the items that others lacks. It keeps one beyond the bound, so that the caller sees that there are more.
func (c *listChanges) without(items, others []string) (rest listPart) {
	unmatched := make(map[string]int, len(others))
	for _, item := range others {
		unmatched[item]++
	}
	for i, item := range items {
		if unmatched[item] > 0 {
			unmatched[item]--
		} else if len(rest.items) <= c.most {
			rest.items = append(rest.items, item)
			rest.indexes = append(rest.indexes, i)
		}
	}
	return rest
}

// restore returns the path of an item of a reduced list with its index in the whole list. Other paths stay as they are.
func (c *listChanges) restore(path string, isRemoved bool) string {
	at := strings.LastIndexByte(path, '[')
	if at < 0 || c.byPath[path[:at]] == nil {
		return path
	}
	part := c.byPath[path[:at]].now
	if isRemoved {
		part = c.byPath[path[:at]].was
	}
	i, err := strconv.Atoi(strings.Trim(path[at:], "[]"))
	if err != nil || i >= len(part.indexes) {
		return path
	}
	return fmt.Sprintf("%s[%d]", path[:at], part.indexes[i])
}
