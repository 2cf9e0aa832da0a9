package control

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"time"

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
	return put(ctx, c, resetKey, r)
}

func put(ctx context.Context, c *cluster.Cluster, key string, record any) error {
	value, err := json.Marshal(record)
	if err == nil {
		_, err = Create(ctx, c)
	}
	if err == nil {
		_, err = Table(c).Write(ctx, map[string][]byte{key: value})
		err = topicError("write to", Topic(c.Application), err)
	}
	return err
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
