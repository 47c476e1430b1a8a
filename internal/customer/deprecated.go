package customer

import "slices"

// LimitedPolicies returns how many customers have their own limit for each policy, also one that has ended.
//
// Deprecated: Read the limits of [Directory.Billable].
func (d *Directory) LimitedPolicies() map[string]int {
	counts := map[string]int{}
	for c := range d.Billable() {
		for _, l := range c.Limits {
			if !c.Deleted {
				counts[l.Policy]++
			}
		}
	}
	return counts
}

// Shadowed returns the sorted names of the stored customers that the file defines too.
//
// Deprecated: Use [Directory.InFile].
func (d *Directory) Shadowed() (names []string) {
	d.writing.Lock()
	defer d.writing.Unlock()
	for name := range d.file {
		if stored := d.accounts[name].stored; stored != nil && !stored.Deleted {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
