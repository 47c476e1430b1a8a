// Package compress negotiates and applies response compression: gzip, br (Brotli) and zstd.
//
// [Rules.Suitable] decides whether a response may be compressed. If so, it needs [AppendVary] even when this client gets it
// uncompressed. [Negotiate] picks the coding, and an [Encoder] applies it. The response then gets Content-Encoding and a weak ETag
// from the caller, and loses the [Dropped] fields.
//
// # Cost
//
// The table shows an encoder's peak heap, speed and output size for 16 KiB pieces of JSON, on one core of a 2-core machine:
//
//	        Fast                        Small
//	gzip    0.8 MiB  590 MB/s  23.8 %   1.1 MiB  300 MB/s  21.0 %
//	br      1.0 MiB  130 MB/s  21.6 %   1.8 MiB   45 MB/s  18.8 %
//	zstd    0.9 MiB  375 MB/s  21.9 %   5.1 MiB  285 MB/s  19.9 %
//
// Prefer zstd, gzip, br for speed, and br over gzip for size. Memory does not grow with the response; see [Footprint]. Idle
// encoders are pooled until garbage collection. The caller must limit the active ones.
//
// # Streams
//
// An encoder buffers up to about 128 KiB. Flush whenever the source pauses, as event streams and long polls do. A flush costs a few
// bytes, and small pieces compress badly. A flush with nothing new is free.
//
// # BREACH
//
// A compressed response that contains both a secret and request input leaks the secret through its length (breachattack.com, 2013).
// Neither TLS nor another coding helps. Leave compression off for such routes, or mask the secret differently in each response.
//
// # Libraries
//
// klauspost/compress provides zstd, and gzip at 2 to 3 times the speed of compress/gzip. andybalholm/brotli provides br in pure Go;
// its NewWriterV2 cannot flush.
//
// # What this package does not do
//
// It does not decode, compress requests, use dictionaries, handle ranges or edit messages. It omits deflate, on which
// implementations disagree. The caller must handle signatures over changed fields (RFC 9421).
package compress
