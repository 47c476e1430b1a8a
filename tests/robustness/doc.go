// Package robustness runs real gateways under load, does random things to them, and judges what the clients were told.
//
// A run has four parts, each in its own file:
//
//	plan         the policies, as an operator edits them
//	operations   what happens to the fleet, drawn by seed from one table
//	history      what clients saw and what was done, with times
//	invariants   functions of the history alone, in one table
//
// The model is a sum. For any response, the history gives the least and the most that the key can have spent at that moment. The
// two differ only by requests in flight and by the exceptions that docs/cluster.md states, so they are equal once the load stops.
// Each run ends by spending every key to its last unit.
//
// Invoices are judged by the same calls. The file usage has the operations on usage, and invoices has their invariants. An operation
// that may leave a gap records its gateway and kinds, and any other gap is a violation.
//
// The file customers has a run in which the tenants are customers, with keys and plans.
//
// The file overload has a run in which the fleet shares the permits of an overloaded server, with its own invariants.
//
// The files that begin with protection compare a gateway that has protections with one that has none, while the servers have room.
//
// The file rehearsal plays a day of a whole site. The files that begin with site have its fleet, application, clients and invariants.
//
// README.md says how to run the suite and how to add to it.
package robustness
