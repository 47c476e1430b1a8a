package relay

import (
	"errors"
	"io"
	"strings"

	"weir/gateway/pool/upstream"
	"weir/gateway/relay/spool"
	"weir/gateway/verdict"
	"weir/internal/base/mono"
	"weir/internal/base/system"
	"weir/internal/config"
	"weir/internal/net/http1"
)

// This file implements buffer_requests. A slow upload then holds no permit and no worker, and the body can be sent again.

// bufferedInMemory is the longest buffered body that needs no file.
const bufferedInMemory = 64 << 10

// Buffers reports whether the request's body is to be buffered for a pool. Tunnels and gRPC calls are conversations, whose
// clients may wait for an answer before they send more. An HTTP/1 pool serves no gRPC, so there the content type is no way out.
func (r *Relay) Buffers(p *config.Pool) bool {
	isOn := p.BufferRequests
	if own := r.route.Conf.BufferRequests; own != nil {
		isOn = *own
	}
	if !isOn || r.Request.Bodiless || r.Request.Upgrade {
		return false
	}
	return !r.Request.IsGRPC() || (p.Protocol == "http1" && !r.Bill.CountsMessages())
}

// Buffer follows Prepare. It reads the rest of the request body, and gives the request a Content-Length in place of chunks and
// trailers. The attempt's time begins when the body has ended. A second call changes nothing.
func (r *Relay) Buffer(disk *spool.Disk) verdict.Verdict {
	if !r.stored && r.file == nil {
		r.touched = true
		if v := r.readRest(disk); v.Refuses() {
			r.closeFile()
			return v
		}
		r.Client.ReleaseBody()
		r.body = r.kept
		r.stored = r.file == nil
		r.wasPaced = true
		r.Visit.Begun = mono.Now()
	}
	if r.Request.Buffered == 0 {
		r.Request.Buffered = r.Visit.Begun
	}
	head := r.Request.Head
	head.Chunked = false
	head.Length = int64(len(r.body))
	if r.file != nil {
		head.Length = r.file.Size()
	}
	return verdict.Verdict{}
}

// Unpaced returns how many bytes of a body in memory have still to wait for bandwidth.
func (r *Relay) Unpaced() int64 {
	if !r.stored || r.wasPaced {
		return 0
	}
	return int64(len(r.body))
}

// readRest reads the body into r.kept, or through it into r.file, as fast as shaping allows.
func (r *Relay) readRest(disk *spool.Disk) verdict.Verdict {
	c := r.Client

	// A body that can't fit is refused before a read sends 100 Continue.
	if c.Left() > bufferedInMemory {
		if v := r.spill(disk); v.Refuses() {
			return v
		}
	}
	if !r.awaitBandwidth(len(r.kept)) { // Prepare has read these bytes.
		return verdict.Gone
	}
	for !c.Done() {
		piece, err := c.Next()
		if err != nil && err != io.EOF {
			return c.Fault(err)
		}
		r.Bill.NoteUpload()
		if !r.awaitBandwidth(len(piece)) {
			return verdict.Gone
		}
		r.kept = append(r.kept, piece...)
		if len(r.kept) > bufferedInMemory || r.file != nil && c.Done() {
			if v := r.spill(disk); v.Refuses() {
				return v
			}
		}
	}
	return verdict.Verdict{}
}

// awaitBandwidth waits until shaping admits n more bytes of the upload. It reports false if the client has left.
func (r *Relay) awaitBandwidth(n int) bool {
	for n > 0 && r.Upload.Paced() {
		admitted := r.Upload.Next(n, nil, r.Gone)
		if admitted == 0 {
			return false
		}
		n -= admitted
	}
	return true
}

// spill moves r.kept to the end of r.file, which it creates if there is none.
func (r *Relay) spill(disk *spool.Disk) verdict.Verdict {
	var err error
	if r.file == nil {
		r.file, err = disk.Create(r.Client.Left())
	}
	if err == nil {
		err = r.file.Append(r.kept)
	}
	r.kept = r.kept[:0]
	if err == nil {
		return verdict.Verdict{}
	}
	v := refusalToBuffer(err, disk.Budget())
	r.Failure = v.EndedBy()
	if err != spool.ErrTooLarge && err != spool.ErrNoRoom { // Only the log names the directories.
		r.Failure += ": " + strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return v
}

// refusalToBuffer returns what a client is told about an error of package spool.
func refusalToBuffer(err error, budget int64) verdict.Verdict {
	v := verdict.Verdict{Reason: verdict.QueueFull, Close: true}
	switch {
	case errors.Is(err, spool.ErrTooLarge):
		v.Reason = verdict.TooLarge
		v.Detail = "the request body is too large to buffer: node.buffer_disk is " + config.Size(budget).String()
	case errors.Is(err, spool.ErrNoRoom):
		v.Detail = "too many request bodies are being buffered: node.buffer_disk is exhausted"
	case system.IsDiskFull(err):
		v.Detail = "the request body cannot be buffered because the gateway's disk is full"
	default:
		v.Reason = verdict.Internal
		v.Detail = "the request body cannot be buffered because the gateway cannot write to node.buffer_dir"
	}
	return v
}

// sendFile is the upload of a body that is buffered in a file.
func (r *Relay) sendFile(up *upload, to *upstream.Conn) {
	buffer := http1.AcquireBuffer(http1.LargeBuffer)
	defer http1.ReleaseBuffer(buffer)
	var failed error
	for offset, size := int64(0), r.file.Size(); offset < size && failed == nil; {
		piece := buffer[:min(http1.LargeBuffer, size-offset)]
		if _, err := r.file.ReadAt(piece, offset); err != nil {
			up.wrong = verdict.Verdict{Reason: verdict.Internal, Detail: "the buffered request body cannot be read from disk"}
			to.Abort()
			return
		}
		offset += int64(len(piece))
		if offset == size {
			up.readAt.Store(int64(mono.Now()))
		}
		to.WriteBy(mono.Now().Add(r.Visit.Stall()))
		failed = to.Write(piece)
	}
	up.sent = failed == nil
	r.startResponseClock(up, to)
}

// closeFile frees the file of a buffered body, if there is one. No upload may be running.
func (r *Relay) closeFile() {
	if r.file != nil {
		r.file.Close()
		r.file = nil
	}
}
