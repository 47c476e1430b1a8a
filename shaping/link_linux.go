//go:build !portable

package shaping

import "github.com/prometheus/procfs"

// readInterfaces returns the totals of the interfaces in this process's network namespace, by name.
// It reads /proc/self/net, because systemd's ProcSubset=pid hides /proc/net.
func readInterfaces() (map[string]linkBytes, error) {
	self, err := procfs.Self()
	if err != nil {
		return nil, err
	}
	interfaces, err := self.NetDev()
	if err != nil {
		return nil, err
	}
	totals := map[string]linkBytes{}
	for name, counters := range interfaces {
		totals[name] = linkBytes{received: counters.RxBytes, sent: counters.TxBytes, loopback: name == "lo"}
	}
	return totals, nil
}
