// Package escrow keeps counts that several gateways share exactly: quotas, long windows and concurrency limits.
//
// It does no I/O and reads no clock. A [Table] holds the counts of one policy, and a [Node] holds a gateway's tables. The node's owner
// carries the calls that [Node.Step] returns, and saves what [Node.UnsavedInBatches] returns. A table that is not shared counts alone.
//
// The method is escrow, as in O'Neil's escrow transactions and the bounded counters of Balegas et al.
//
// # State
//
// Each run of a gateway is an origin. For a key and a period, an origin has a line of two counters that only grow: units spent and
// units returned. Everybody keeps everybody's lines and merges them by maximum, so hearing a line twice, late, from a third gateway or
// from an old disk changes nothing. The count is the sum of the period's lines. The limit is an argument of each request.
//
// A live origin also has an allowance for each key: how much more it may spend than the others know. Most keys have the table's
// standing allowance, limit/2N. A claim replaces that for a key that is busy or nearly used up. The claim also says how many units are
// open, which means that they may come back. A concurrency limit has only open units, so they end with their origin.
//
// # The rule
//
// A gateway grants n units only if both of these hold:
//
//  1. n fits its room: the allowance that all peers have confirmed, less what it has spent since the lines that they confirmed with it.
//  2. The count that it knows, plus n, plus the allowances of all peers, is within the limit.
//
// Safety. Take any grant. By (1), no peer has spent more than its known lines plus its known allowance, because this gateway had to
// confirm that allowance before the peer could use it. So the sum in (2) is at least the true count, and the true count stays within the
// limit. An allowance is lowered at once and raised only after the confirmation, so it is never higher in use than at any peer.
//
// # Rounds
//
// A round publishes a key's lines and claim, and ends when all peers have confirmed them. That renews the room. Rounds run every
// 100 ms for keys that changed, and at once when half of the room is gone. So a key far from its limit never waits.
//
// A request that fails the rule waits for a round that asks. Each peer then cuts its allowance to a 2N-th of what nobody needs, and
// publishes it with its lines before it confirms. Older needs go first, by a Lamport clock. The request is refused only if the settled
// units leave no room for it, or if a round that began after its arrival shows that the count does not.
//
// # Streams
//
// Everything that a node publishes gets the next version in its log, which holds each key once. A message carries the log from the
// version that the peer has, and says how much of the peer's log the sender has. A lost message is covered by the next one, and an
// overtaken one is ignored, so calls may overlap.
// A confirmation counts only in a message that reaches the end of its sender's log. A new peer reads the log
// from the start, which is how a gateway joins and how a split heals. An idle fleet sends only heartbeats.
//
// # Failures
//
// A peer that does not answer for a second is silent: rounds end without it, and its allowance stays reserved. That is safe as long as
// one of each two gateways waits for the other. A silent peer that is no longer a member is dropped with its claims, and its lines are
// passed on. In a split each side therefore spends what it knows to be left, and the lines add up after the heal. A node that was paused
// grants nothing until it has heard its peers again.
//
// So that both sides of a short gap don't go on, a node that hears no majority ends no round of a strict key. Such a key keeps only
// the room that all peers had confirmed, until the silent ones answer or are no longer members.
//
// A key whose limit is below the table's uses only that fraction of the standing allowance, so only that stays reserved for a silent
// peer. A lenient table reserves nothing for a peer that has also stopped calling. It may then exceed the limit by that peer's allowance.
//
// # Lateness
//
// If a request of a lenient table can't wait for the end of its round, the known count decides it. That count has all of this
// gateway's own grants, so no gateway alone grants more than the limit. A strict request is told to retry instead, and so is
// one whose peers have answered that they compete for the same last units.
//
// A slow gateway keeps a thousandth of its standing allowances, and tells its peers to end their rounds without it. It still waits for
// them, and they still reserve what it claims, so the count stays exact. Two slow gateways wait for each other.
//
// # Folding
//
// The lines of ended runs never change. One node, the lowest origin, replaces them by their sum. The sum's origin is a fold, and the
// roster says which origins each fold covers, so a covered line from an old disk is ignored. A lost run may be on the other side of a
// split, so it is folded only after a day. Folds are made only by a side with more live runs than lost ones, or after an hour with 16
// runs waiting. If two folds overlap after all, the larger line stands. A run that finds itself taken for ended goes on as a new one.
//
// # Memory
//
// Almost all keys are quiet: they have no share, no claim and no open units. A quiet key is a few dozen packed bytes, and an item in
// the log. Repeated requests unpack it until it has been idle for some seconds. Peers, the disk and the sweep only borrow a copy.
// The budget covers the packed keys and the log; the keys in use depend on the rate of requests, and come on top.
//
// A full table never drops a count. New keys share overflow keys instead, of which there is one for every 8 to 16 keys that fit.
// A key that gets room later starts at zero.
//
// # Edits
//
// An edit may give a count another table, as when an override gets a name. The new table is the heir of the old one: whenever the old
// lines change, their sum is copied to it. The keys that it had at the edit follow at their next request, or in the background.
// A reset raises the returned units of every line.
package escrow
