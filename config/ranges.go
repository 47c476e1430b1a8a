package config

import (
	"fmt"

	"weir/internal/iprange"
)

// checkRanges checks the allow and deny lists of the route or listener at path.
func (k *checker) checkRanges(path string, allow, deny *[]string) {
	if allow != nil && len(*allow) == 0 {
		k.fault(path+".allow", "an empty list would reject every client; remove `allow`, or set `deny: [0.0.0.0/0, \"::/0\"]` if that is intended")
	}
	check := func(key string, list *[]string) {
		if list == nil {
			return
		}
		for i, text := range *list {
			if _, err := iprange.Parse(text); err != nil {
				k.fault(fmt.Sprintf("%s.%s[%d]", path, key, i), "%v", err)
			}
		}
	}
	check("allow", allow)
	check("deny", deny)
}
