// Package cluster tracks peers and carries opaque state between them.
//
// [Start] makes this process a node. It joins through any seed in Config.Join and learns of all other nodes. Its [Replica] receives
// broadcast frames, full states and membership changes. Membership and failure detection come from hashicorp/memberlist (SWIM with
// Lifeguard), with LAN timing.
//
// # Frames and states
//
// A frame bypasses gossip and goes to each member as one datagram. It arrives after one network delay or not at all, and may be
// reordered. One goroutine delivers frames from a bounded queue, which drops and counts the oldest when full. States are exchanged
// over TCP at each join, and between random pairs about every 30 s. That repairs lost frames.
//
//	frame  version (1), kind (1), instance (8), sequence number (4), and at most 1,300 bytes of the Replica's
//	state  version (1), instance (8), and at most 8 MiB of the Replica's
//	meta   version (1), flags (1), instance (8), then cluster, zone, version of the program, each with its length (1)
//
// Numbers are big endian. The instance is random for each start, and messages from an unknown instance are rejected. That excludes
// duplicate names, other clusters and a restarted node's old process. A new node's frames may be rejected for a moment, until it is
// announced.
//
// # Calls
//
// [Cluster.Ask] sends a request to one node and returns its reply. Calls are HTTP/1.1 over mutual TLS, on memberlist's TCP port. A flag
// in the meta says that a node answers them. Each side proves that it has a key pair derived from a cluster key and the cluster's name.
// [Cluster.Open] upgrades such a call to a stream in both directions, which another flag announces.
//
// # Membership
//
//   - Leave: memberlist does not distinguish leaving from dying, so a node first announces its departure in its meta. If that is
//     not heard in time, it counts as crashed.
//   - Crash: a silent node is declared dead after 4 to 8 s with three nodes, a little later with more.
//   - Restart: a node rejoins at once on the same address. On a new address it retries until the old one is declared dead.
//   - Duplicate name: the second node is rejected, and all nodes log it.
//   - Split: memberlist never retries the other side. So every second each node tries its missing seeds and, for ten minutes, its
//     lost members. Three members exchange states with a returning node.
//   - Wrong cluster name or key: both sides reject the join, and log it once a minute.
//
// # Security
//
// Any address but loopback requires a key, for AES-GCM on packets and streams. [Cluster.Update] rotates keys live. Key holders are
// trusted as nodes, but all sizes and counts are still limited. A peer without the key can hold at most 24 connections, each for 15
// s and about 9 MiB. memberlist's log is rate limited.
//
// # What this package does not do
//
// It does not decode, merge, compress, resend or order messages, or resolve conflicts after a split. It elects no leader, shares no
// configuration and stores nothing. It sends no frames of its own, so a Replica that needs heartbeats must broadcast them. It
// cannot tell key holders apart.
package cluster
