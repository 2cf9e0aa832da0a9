package control

import (
	"context"
	"encoding/json/v2"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// hashesPrefix and the name of an input are the key of the clients that have partitioned the input.
// An input that only Java's hash has partitioned has no entry, unless Send writes to it.
const hashesPrefix = "partitioner/"

// ReadHashes returns the hashes of the first of some inputs that has an entry, with the latest at
// the end.
func ReadHashes(ctx context.Context, c *cluster.Cluster, inputs []string) (hashes []graph.KeyHash, _ error) {
	entries, err := Read(ctx, c, hashesPrefix)
	if err != nil {
		return nil, err
	}
	for _, topic := range inputs {
		e, ok := entries[hashesPrefix+topic]
		if !ok {
			continue
		}
		var clients []string
		if err := json.Unmarshal(e.Value, &clients); err != nil {
			return nil, err
		}
		for _, name := range clients {
			if i := slices.IndexFunc(graph.KeyHashes, func(h graph.KeyHash) bool { return h.Client() == name }); i >= 0 {
				hashes = append(hashes, graph.KeyHashes[i])
			}
		}
		break
	}
	return hashes, nil
}

// WriteHashes replaces the hashes of some inputs.
func WriteHashes(ctx context.Context, c *cluster.Cluster, inputs []string, hashes []graph.KeyHash) error {
	if _, err := Create(ctx, c); err != nil {
		return err
	}
	var clients []string
	for _, h := range hashes {
		clients = append(clients, h.Client())
	}
	for _, topic := range inputs {
		if err := put(ctx, c, hashesPrefix+topic, clients); err != nil {
			return err
		}
	}
	return nil
}
