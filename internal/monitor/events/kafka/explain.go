package kafka

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// explain adds the topic to an error, and the cure if there is a likely one.
func (s *Sink) explain(err error) error {
	isCompressed := s.options.Compression != "none"
	switch {
	case errors.Is(err, io.EOF):
		err = fmt.Errorf("%w: the broker closed the connection; if it is up, check the TLS and SASL settings", err)
	case isCompressed && (errors.Is(err, kerr.UnsupportedCompressionType) || errors.Is(err, kerr.UnsupportedForMessageFormat)):
		err = fmt.Errorf("the broker does not support this compression; set events.kafka.compression to none: %w", err)
	case s.retries.lacksReplicas.Load():
		err = fmt.Errorf("too few replicas are in sync (NOT_ENOUGH_REPLICAS); bring the brokers back, "+
			"or give the topic at least min.insync.replicas replicas: %w", err)
	}
	return fmt.Errorf("topic %s: %w", s.options.Topic, err)
}

// retryLog is a client's logger. The client retries a lack of replicas until the records time out, and names it only in its log.
type retryLog struct {
	lacksReplicas atomic.Bool // whether the last response to a write said so
}

// Level implements kgo.Logger.
func (*retryLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger.
func (l *retryLog) Log(_ kgo.LogLevel, message string, pairs ...any) {
	if message == "produced" {
		l.lacksReplicas.Store(strings.Contains(fmt.Sprint(pairs...), kerr.NotEnoughReplicas.Message))
	}
}
