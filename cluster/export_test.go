package cluster

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// ParseKey decodes the base64 of a key of 16, 24 or 32 bytes. Its error does not show the key.
func ParseKey(s string) ([]byte, error) {
	k, err := base64.StdEncoding.DecodeString(strings.TrimSpace(s))
	if err != nil {
		return nil, errors.New("the key is not base64: make one with weir keygen")
	}
	if !goodKey(k) {
		return nil, fmt.Errorf("the key has %d bytes, it must have 16, 24 or 32: make one with weir keygen", len(k))
	}
	return k, nil
}

// Address returns this node's advertised address.
func (c *Cluster) Address() netip.AddrPort { return c.transport.advertise }
