// Package telemetry provides the gateway's metrics, access log, trace context and own log.
//
// # Metrics
//
// A [Hub] holds the counters, grouped in cells: [Route], [Endpoint] and [PolicyCell]. A cell is looked up once, when a configuration
// is compiled. Requests then update it with atomic additions, and neither resolve labels nor allocate. Counts that other packages
// already keep are read from [Sources] at each scrape. Combinations of method and status that never occurred are left out.
//
// Histograms have 20 fixed buckets, from 50 µs to over 60 s. Their sum is in microseconds. With 10,000 requests always in progress,
// it wraps after 58 years; nanoseconds would wrap in three weeks. The count is computed from the buckets, so the two always agree.
//
// # Access log
//
// [AccessLog.Log] copies a line of JSON into a bounded buffer. A goroutine writes the buffer after 100 ms, or when it is half full.
// Requests never wait for the output: if it can't keep up, lines are dropped and counted. Client input is escaped and truncated,
// so every line is valid JSON and safe to show on a terminal.
//
// The package doesn't export spans, keep series per client, or rotate files (see [AccessLog.Reopen]). The one exception is a
// bounded number of heavy tenants (see [PermitStats]).
package telemetry
