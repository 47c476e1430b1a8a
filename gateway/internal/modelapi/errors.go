package modelapi

import "strings"

// ErrorIsText reports whether the clients of a path expect the member error of a refusal to be a string, as Ollama's do. The
// others expect an object with a message. It goes by the path alone, because a refused call may be in no table of its route.
func ErrorIsText(path string) bool {
	return strings.Contains(path, "/api/") && !strings.Contains(path, "/v1")
}
