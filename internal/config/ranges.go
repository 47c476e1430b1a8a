package config

import (
	"fmt"

	"weir/internal/net/iprange"
)

const noAddresses = "the file %s contains no addresses: add one, or remove the file from the list"

// checkRanges checks the allow and deny lists of the route or listener at path.
func (k *checker) checkRanges(path string, allow, deny *[]string) {
	if allow != nil && len(*allow) == 0 {
		k.fault(path+".allow", "an empty list would reject every client%s",
			inFile("; remove `allow`, or set `deny: [0.0.0.0/0, \"::/0\"]` if that is intended"))
	}
	check := func(key string, list *[]string) {
		if list == nil {
			return
		}
		for i, text := range *list {
			at := fmt.Sprintf("%s.%s[%d]", path, key, i)
			if file := k.addressFiles[text]; file == nil {
				if _, err := iprange.Parse(text); err != nil {
					k.fault(at, "%v", err)
				}
			} else if len(file.Addresses) == 0 && key == "allow" { // An empty deny file bans nobody.
				k.fault(at, noAddresses, file.Name)
			}
		}
	}
	check("allow", allow)
	check("deny", deny)
}
