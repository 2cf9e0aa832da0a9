package topology

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Topology is a checked graph, which cannot change. It is safe for concurrent use.
type Topology struct {
	built
	subTopologies []subTopology
	version       int
}

type built = graph.GraphField

// Fingerprint returns 64 hexadecimal digits that identify everything that must not change while
// state exists: the names, kinds, versions and serdes of stores, and the repartition topics with
// their numbers of partitions. Serdes count as far as they describe themselves. Names of nodes,
// sinks and functions do not count. Equal topologies have the same fingerprint on every machine.
func (t *Topology) Fingerprint() string {
	var lines []string
	for _, p := range t.subTopologies {
		for _, d := range p.stores {
			if !d.MayLag { // it may be added to existing state
				lines = append(lines, fmt.Sprintf("store %s %s source=%s", d.Full(), meta.StoreFormat(d), d.Source))
			}
		}
		for _, n := range p.nodes {
			if n.kind == source && n.topic.Repartition {
				lines = append(lines, fmt.Sprintf("repartition %s partitions=%d", n.topic.Full(""), n.partitions))
			}
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(fmt.Sprintf("version %d\n%s", t.version, strings.Join(lines, "\n"))))
	return hex.EncodeToString(sum[:])
}
