package api

import (
	"cmp"
	"slices"
	"strings"

	"weir/gateway/request/blocklist"
)

// Warn gives the response a warning, which the command line and the console show. Several share one WarningHeader.
func (x *Write) Warn(text string) {
	switch earlier := x.answer.Get(WarningHeader); {
	case earlier == "":
		x.answer.Set(WarningHeader, text)
	case !strings.Contains(earlier, text):
		x.answer.Set(WarningHeader, earlier+"; also, "+text)
	}
}

// warningsOf returns the list of warnings in the body that response points to, or nil if it is not about callers.
func warningsOf(response any) *[]string {
	switch r := response.(type) {
	case interface{ warnings() *[]string }:
		return r.warnings()
	case *blocklist.View: // it has a pointer, so that it stays comparable
		r.Warnings = cmp.Or(r.Warnings, new([]string))
		return r.Warnings
	}
	return nil
}

// repeatWarning copies the WarningHeader into the body, because many callers of the API never look at a header.
func (c *Call) repeatWarning(response any) {
	text := c.Header().Get(WarningHeader)
	if text == "" {
		return
	}
	if list := warningsOf(response); list != nil {
		*list = append(*list, text)
	}
}

// dropRepeatedWarning is the reverse of repeatWarning, so that a command prints the warning once.
func (r *Reply[Response]) dropRepeatedWarning() {
	repeated := r.Header.Get(WarningHeader)
	if repeated == "" {
		return
	}
	if list := warningsOf(&r.Value); list != nil {
		*list = slices.DeleteFunc(*list, func(text string) bool { return text == repeated })
	}
}
