// Package store keeps state across restarts, in files in node.data_dir: quota usage in a [Store], numbered records in a [Log],
// and the usage books in [Tables].
//
// A [Store] holds one [Count] per key and period, and is never on the request path. The gateway loads them at startup and
// saves changes about ten times a second. A SIGKILL or power cut loses only unsaved changes.
//
// # The file
//
// quota.db is a bbolt database: a copy-on-write B+ tree. A transaction writes to unused pages, syncs, then writes and syncs one of
// two checksummed headers. The newer intact header wins, so a batch is atomic.
//
//	meta           version → 1 (8 bytes), SHA-256 of a policy → the day it was used last (8 bytes)
//	SHA-256(policy)    key (16 bytes) → window, used (8 bytes each)       one bucket per policy; all numbers big endian
//	counts         keep until, table (8 bytes each), key (16 bytes) → until (8 bytes), lines of package escrow
//	recent         number (8 bytes) → the latest batches of counts: key, length of the value (4 bytes), value; see recent.go
//	notes          name → what the owner of the counts wants to remember
//
// A gateway writes a [Count] per key and period, and reads the buckets of policies only to import what older versions saved.
//
// The bbolt options were chosen as follows:
//
//   - Every transaction writes the freelist and syncs twice. NoFreelistSync would save a page or two, but scans the whole file on
//     open and after a failed write. A panic in that scan cannot be recovered.
//   - The freelist is a hash map, because the array is searched in full for every page written.
//   - The initial memory map is minimal. A larger one grows small files to 16 MiB, and gains nothing without concurrent readers.
//   - Pages are always 4 KiB, so files can move between machines with the same byte order. Smaller pages would speed up large
//     batches two to three times. But they would share disk sectors, so a power cut could damage both headers.
//
// # Damaged files
//
// bbolt trusts its file, so corruption causes wild reads, endless recursion or huge allocations. Go cannot recover from those. Open
// therefore locks and checks the whole file before bbolt sees it (check.go). Later damage, such as truncation, is caught as a panic
// or fault and becomes an error.
//
// # What this package does not do
//
// It does not merge: a record replaces the previous one. Records have no checksum, so it misses flipped bits and disks that lie
// about syncing. It reuses free pages but never shrinks the file, and never deletes or repairs one. Only one process can open a
// file. The package reads no configuration, starts no goroutine and logs nothing.
package store
