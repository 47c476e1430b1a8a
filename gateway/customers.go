package gateway

import "weir/internal/config"

// installCustomers gives the directory the customers of the file. A stored change leaves them as they are, and costs nothing here.
func (g *Gateway) installCustomers(c *config.Config) {
	if old := g.Snapshot(); old != nil && sameList(old.Conf.Customers, c.Customers) {
		return
	}
	g.Customers.SetFile(c.FileCustomers())
}

func sameList(a, b []config.Customer) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}
