package dlq

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
)

// Sent is the record that a replay has sent for a letter.
type Sent struct {
	Letter string // its ID
	engine.Record
}

// ReadSent returns what was sent for some keys of a ledger, by key. It leaves out the letters that
// retention has removed, and those that it may not read.
func ReadSent(ctx context.Context, c *cluster.Cluster, keys []string) (map[string]Sent, error) {
	wanted, topics := make(map[position]string), make(map[string]bool)
	for _, key := range keys {
		var at position
		var origin []byte
		if _, err := fmt.Sscanf(key, replayedKey, &at.log, &at.offset, &origin); err == nil {
			topic, _ := at.partition()
			wanted[at], topics[topic] = key, true
		}
	}
	found := make(map[string]Sent)
	for topic := range topics {
		ranges, err := c.Ranges(ctx, cluster.Stable, topic)
		for i := 0; i < len(ranges) && err == nil; i++ {
			in := narrowed(ranges[i], wanted)
			err = c.Read(ctx, in, func(r changelog.Record) error {
				if key, ok := wanted[position{logOf(in), r.Offset}]; ok {
					found[key] = sentFor(parse(in, r))
				}
				return nil
			})
		}
		if err != nil && !cluster.IsGone(err) && !cluster.IsDenied(err) {
			return nil, err
		}
	}
	return found, nil
}

// narrowed returns the part of a range from the first to the last of some positions.
func narrowed(in changelog.Range, wanted map[position]string) changelog.Range {
	log, from, end := logOf(in), in.End, in.From
	for at := range wanted {
		if at.log == log && at.offset >= in.From && at.offset < in.End {
			from, end = min(from, at.offset), max(end, at.offset+1)
		}
	}
	in.From, in.End = from, max(from, end)
	return in
}

func sentFor(l *Letter) Sent {
	r := l.original()
	out := Sent{l.ID, engine.Record{Key: r.Key, Value: r.Value, Time: l.record.Timestamp}}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, engine.Header(h))
	}
	return out
}
