package api

import (
	"fmt"
	"net/http"

	"weir/internal/files/textfile"
)

// Limits on the values of a JSON body. Each takes many times its text once it is decoded.
const (
	maxItems   = 1_000_000 // of all its lists together
	maxMembers = 100_000   // of one object
	maxNesting = 10_000    // as in encoding/json

	// A large body may have one item for so many bytes. The entries of a backup are longer, so only its size limits it.
	bytesPerItem = 32
)

func tooLarge(format string, args ...any) *Problem {
	return &Problem{Status: http.StatusRequestEntityTooLarge, Detail: fmt.Sprintf(format, args...)}
}

func bodyTooLarge(limit int64) *Problem {
	return tooLarge("The request body is larger than %d bytes. The limit for this operation is %s.", limit, textfile.FormatSize(limit))
}

// checkValues refuses JSON with too many values, without decoding it. Syntax errors are left to the decoder.
func checkValues(body []byte) error {
	if len(body) <= maxNesting { // It is too short to exceed any limit.
		return nil
	}
	items := 0
	limit := max(maxItems, len(body)/bytesPerItem)
	var open []int // for each open bracket, the members so far; -1 for a list
	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '"':
			for i++; i < len(body) && body[i] != '"'; i++ {
				if body[i] == '\\' {
					i++
				}
			}
		case c == '[':
			open = append(open, -1)
			items++
		case c == '{':
			open = append(open, 1)
		case len(open) == 0:
		case c == ']', c == '}':
			open = open[:len(open)-1]
		case c == ',' && open[len(open)-1] < 0:
			items++
		case c == ',':
			open[len(open)-1]++
		}
		switch {
		case items > limit:
			return tooLarge("The request body exceeds the limit of %d list items.", limit)
		case len(open) > maxNesting:
			return BadRequest(fmt.Sprintf("The request body exceeds the limit of %d nesting levels.", maxNesting))
		case len(open) > 0 && open[len(open)-1] > maxMembers:
			return tooLarge("An object in the request body exceeds the limit of %d keys.", maxMembers)
		}
	}
	return nil
}
