package control

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
)

const resetKey = "reset/last"

// Reset is the last reset of an application. The outputs keep the results from before it, and
// nothing else tells those from the ones that are sent again.
type Reset struct {
	Time time.Time
	// Ends has the ends of the outputs and of AtEnd at that time. It lacks the topics that the reset
	// did not know.
	Ends  map[string]Ends
	AtEnd []string `json:",omitzero"` // the inputs that were not read again
	// Heir and HeirGeneration are those of the role, if the application was retired. The heir goes on
	// writing the outputs, so Ends lacks them. For the heir itself, Before is still the last reset.
	Heir           string `json:",omitzero"`
	HeirGeneration int    `json:",omitzero"`
	Before         *Reset `json:",omitzero"`
}

// Ends are the end offsets of a topic.
type Ends struct {
	ID      [16]byte
	Offsets map[int32]int64
}

// End returns where a partition ended at the reset. It is 0 if that is not known, or if the topic
// was created again. r may be nil.
func (r *Reset) End(topic string, id [16]byte, partition int32) int64 {
	if r == nil || r.Ends[topic].ID != id {
		return 0
	}
	return r.Ends[topic].Offsets[partition]
}

// WriteReset replaces the last reset.
func WriteReset(ctx context.Context, c *cluster.Cluster, r Reset) error {
	if _, err := Create(ctx, c); err != nil {
		return err
	}
	return put(ctx, c, resetKey, r)
}

// put has a client of its own, since a shared one would go on trying after the time is up.
func put(ctx context.Context, c *cluster.Cluster, key string, record any) error {
	value, err := json.Marshal(record)
	if err != nil {
		return err
	}
	t := Table(c)
	if t.Writer, err = kgo.NewClient(c.Options("control")...); err != nil {
		return err
	}
	defer t.Writer.Close()
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	_, err = t.Write(ctx, map[string][]byte{key: value})
	return topicError("write to", t.Name, err)
}

// ReadReset returns the last reset of an application in the cluster; nil if none is known.
func ReadReset(ctx context.Context, c *cluster.Cluster, app string) (r *Reset, err error) {
	t, entries := Table(c), map[string]cluster.Entry(nil)
	t.Name = Topic(app)
	all, err := t.Range(ctx, cluster.Written)
	if err == nil {
		entries, err = t.Entries(ctx, all, resetKey)
	}
	if e, ok := entries[resetKey]; ok && err == nil {
		err = json.Unmarshal(e.Value, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("look for a reset in topic %s: %w", t.Name, err)
	}
	return r, nil
}
