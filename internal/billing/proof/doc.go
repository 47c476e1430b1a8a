// Package proof shows that the usage stores hold every request that was served, or says what they lack.
//
// A run is one process of a gateway. It numbers its records and counts its requests. That count is kept outside the store that it
// checks: in a file of the run's own, and in a ledger that the gateways copy to each other, to their data directories and to a
// shared database. An audit compares the ledger with the records that the stores hold. Each difference is a gap, and so is a run
// that never wrote down its final count. docs/usage-gaps.md is the manual, and docs/adr/025-usage.md has the reasons.
package proof
