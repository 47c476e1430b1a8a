package h3

import (
	"io"
	"log"
	"log/slog"
	"strings"
	"sync"
)

// standardLog is held while the output of package log is replaced.
var standardLog sync.Mutex

// logSmallBuffers runs start, in which quic-go enlarges the socket's buffers. If the system refuses, quic-go says so once per process,
// and only to package log. That line goes to the gateway's log instead.
func logSmallBuffers(to *slog.Logger, start func()) {
	standardLog.Lock()
	filter := &bufferWarning{others: log.Writer()}
	log.SetOutput(filter)
	start()
	log.SetOutput(filter.others)
	standardLog.Unlock()
	if filter.detail != "" {
		to.Info("the UDP buffers for HTTP/3 are small, so fast transfers may lose packets. "+
			"On Linux, set net.core.rmem_max and net.core.wmem_max to 7500000",
			"detail", filter.detail)
	}
}

// bufferWarning keeps quic-go's warning, and passes other lines on.
type bufferWarning struct {
	others io.Writer
	detail string
}

func (w *bufferWarning) Write(line []byte) (int, error) {
	text, _, found := strings.Cut(string(line), ". See https://github.com/quic-go/quic-go/wiki/UDP-Buffer-Sizes")
	if !found {
		return w.others.Write(line)
	}
	w.detail = strings.TrimLeft(text, "0123456789/:. ") // without the time
	return len(line), nil
}
