package config

import "fmt"

// maxFormerNames is small, because a strict policy reads each former name's key for every request.
const maxFormerNames = 3

// checkFormerNames checks that the counts of each name belong to one active policy. Otherwise a request would be counted twice.
func (b *policySet) checkFormerNames() {
	heirs := map[string]string{}
	for i := range b.policies {
		p := &b.policies[i]
		if len(p.FormerNames) > maxFormerNames {
			b.fault(i, "former_names", "the policy has %d former names, but the limit is %d: remove the oldest", len(p.FormerNames), maxFormerNames)
			continue
		}
		for j, name := range p.FormerNames {
			key := fmt.Sprintf("former_names[%d]", j)
			other, exists := b.index[name]
			active := exists && b.policies[other].Mode != "off" && p.Mode != "off"
			switch {
			case i < b.first && active && other >= b.first:
				b.fault(other, "name", "%s is a former name of the policy %s: choose another name", quote(name), p.Name)
			case i < b.first: // checked already
			case !nameForm.MatchString(name):
				b.fault(i, key, "%s is not a valid name: use up to 128 letters, digits, underscores, dots or hyphens", quote(name))
			case name == p.Name:
				b.fault(i, key, "%s is the policy's current name: remove it from `former_names`", quote(name))
			case active:
				b.fault(i, key, "the policy %s is still active: remove it, or set its `mode` to `off`", name)
			case heirs[name] != "" && p.Mode != "off":
				b.fault(i, key, "%s is already a former name of the policy %s: remove one of the two", quote(name), heirs[name])
			}
			if p.Mode != "off" {
				heirs[name] = p.Name
			}
		}
	}
}
