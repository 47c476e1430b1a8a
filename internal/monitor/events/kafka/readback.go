package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/telemetry/event"
)

const (
	clockSkew   = time.Minute // a topic may stamp records with the broker's clock
	maxReadBack = 200_000     // records
	latest      = -1          // the timestamp that asks for a partition's end
)

var errLongTail = errors.New("the topic has too many newer records to check for duplicates")

// readBack finds the events that this gateway has written since first happened.
// If the brokers are up but the topic cannot be read, it gives up: a duplicate is better than no delivery.
func (s *Sink) readBack(ctx context.Context, first event.Event) error {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	from, err := s.offsets(bounded, first.Time.Add(-clockSkew).UnixMilli())
	if err != nil {
		return err
	}
	ends, err := s.offsets(bounded, latest)
	if err != nil {
		return err
	}
	unread := s.scan(bounded, first.Source, from, ends)
	if unread != nil {
		if _, err = s.offsets(ctx, latest); err == nil {
			s.options.Log.Warn("cannot read the end of the Kafka topic: some events may appear twice, with the same id", "topic", s.options.Topic, "error", unread)
		}
	}
	return err
}

// offsets returns each partition's first offset at or after a time in milliseconds, or -1 if it has none.
func (s *Sink) offsets(ctx context.Context, timestamp int64) (map[int32]int64, error) {
	describe := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &s.options.Topic}}, AllowAutoTopicCreation: true}
	metadata, err := describe.RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	wanted := kmsg.ListOffsetsRequestTopic{Topic: s.options.Topic}
	for _, topic := range metadata.Topics {
		if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range topic.Partitions {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = p.Partition, timestamp
			wanted.Partitions = append(wanted.Partitions, partition)
		}
	}
	list := kmsg.NewPtrListOffsetsRequest()
	list.Topics = append(list.Topics, wanted)
	listed, err := list.RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, topic := range listed.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, err
			}
			offsets[p.Partition] = p.Offset
		}
	}
	return offsets, nil
}

// scan marks the events of source between two sets of offsets as settled.
func (s *Sink) scan(ctx context.Context, source string, from, ends map[int32]int64) error {
	starts, unfinished := map[int32]kgo.Offset{}, map[int32]bool{}
	for partition, offset := range from {
		if 0 <= offset && offset < ends[partition] {
			starts[partition], unfinished[partition] = kgo.NewOffset().At(offset), true
		}
	}
	if len(starts) == 0 {
		return nil
	}
	// A partition may end with the marker of another producer's transaction.
	reader, err := s.options.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.options.Topic: starts}),
		kgo.KeepControlRecords(), kgo.FetchMaxBytes(1<<20), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer reader.Close()
	for read := 0; len(unfinished) > 0; {
		if read > maxReadBack {
			return errLongTail
		}
		fetched := reader.PollFetches(ctx)
		if err := fetched.Err(); err != nil {
			return err
		}
		for r := range fetched.RecordsAll() {
			var e struct{ ID, Source string }
			if json.Unmarshal(r.Value, &e) == nil && e.Source == source {
				s.settled[e.ID] = true
			}
			if read++; r.Offset+1 >= ends[r.Partition] {
				delete(unfinished, r.Partition)
			}
		}
	}
	return nil
}
