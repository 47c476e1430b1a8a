package cluster

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"strings"
)

// Address returns this node's advertised address.
//
// Deprecated: Use the Address of the [Member] that is Self.
func (c *Cluster) Address() netip.AddrPort { return c.transport.advertise }

// ParseKey decodes the base64 of a key of 16, 24 or 32 bytes. Its error does not show the key.
//
// Deprecated: Decode the key with encoding/base64. A [Config] with a key of another length is refused.
func ParseKey(s string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(s))
	if err != nil {
		return nil, errors.New("the key is not base64: generate one with weir keygen")
	}
	if !goodKey(key) {
		return nil, fmt.Errorf("the key is %d bytes long, but must be 16, 24 or 32 bytes: generate one with weir keygen", len(key))
	}
	return key, nil
}
