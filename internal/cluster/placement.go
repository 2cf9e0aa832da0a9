package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Some facts about a growth are stored nowhere, but show in the partitions that keys are in.

const (
	// sampledKeys is how many keys of a partition decide.
	sampledKeys = 200
	// sampleWithin is how long a sample may delay an error.
	sampleWithin = 2 * time.Second
)

// placement reads the keys of an input that has, or may have, grown.
type placement struct {
	grownInput
	reader *changelog.Reader // Cluster.Changelogs exists only once the topics are accepted
	ranges []changelog.Range // by partition
}

// withPlacement returns the result of ask.
func (c *Cluster) withPlacement(ctx context.Context, g grownInput,
	ask func(*placement, context.Context) (bool, error),
) (bool, error) {
	ranges, err := c.Ranges(ctx, Stable, g.source().Name)
	if err != nil {
		return false, err
	}
	reader, err := changelog.NewReader(changelog.Config{Opts: c.Options("read"), FetchBytes: 1 << 20})
	if err != nil {
		return false, err
	}
	defer reader.Close()
	return ask(&placement{grownInput: g, reader: reader, ranges: ranges}, AsFollower(ctx))
}

// each calls visit for the records with a key, until it returns false.
func (p *placement) each(ctx context.Context, r changelog.Range, visit func(changelog.Record) bool) error {
	_, err := p.reader.Restore(ctx, r, func(records []changelog.Record) error {
		for _, record := range records {
			if record.Key != nil && !visit(record) {
				return ErrStop
			}
		}
		return nil
	}, nil)
	if errors.Is(err, ErrStop) {
		return nil
	}
	return err
}

// explains reports whether a hash gives a key this partition, before the growth or after it.
func (p *placement) explains(hash graph.KeyHash, key []byte, partition int32) bool {
	return hash.Partition(key, p.was) == partition || hash.Partition(key, p.now) == partition
}

// producersHash returns the hash that has placed the latest keys. isKnown is false if none has.
func (p *placement) producersHash(ctx context.Context) (_ graph.KeyHash, isKnown bool, _ error) {
	sampled, misplaced := 0, make(map[graph.KeyHash]int)
	for _, r := range p.ranges {
		if r.Partition >= p.was || sampled >= sampledKeys {
			break
		}
		r.From = max(r.From, r.End-sampledKeys)
		err := p.each(ctx, r, func(record changelog.Record) bool {
			sampled++
			for _, hash := range graph.KeyHashes {
				if !p.explains(hash, record.Key, r.Partition) {
					misplaced[hash]++
				}
			}
			return true
		})
		if err != nil {
			return graph.Java, false, err
		}
	}
	for _, hash := range graph.KeyHashes {
		if misplaced[hash] <= sampled/10 { // a few stray records do not say where the state is
			return hash, true, nil
		}
	}
	return graph.Java, false, nil
}

// hasStrandedRows reports whether a table has rows that were placed for the old count, and that are
// missing in the partitions that their keys have now.
func (p *placement) hasStrandedRows(ctx context.Context) (bool, error) {
	if len(p.ranges) < int(p.now) { // this broker has yet to learn of the growth
		return false, errUnknownToLeader
	}
	for _, hash := range graph.KeyHashes {
		moved, err := p.movedKeys(ctx, hash)
		if err != nil {
			return false, err
		}
		// All rows are in place. Another hash could explain a few of them by chance, as moved.
		if moved != nil && len(moved) == 0 {
			return false, nil
		}
		isMissing, err := p.lacksAny(ctx, hash, moved)
		if isMissing || err != nil {
			return isMissing, err
		}
	}
	return false, nil
}

// movedKeys returns the new partitions of some rows that have moved; nil if the topic does not use
// the hash.
func (p *placement) movedKeys(ctx context.Context, hash graph.KeyHash) (map[string]int32, error) {
	moved, fits, stayed := make(map[string]int32), true, 0
	for _, r := range p.ranges[:p.was] {
		err := p.each(ctx, r, func(record changelog.Record) bool {
			to := hash.Partition(record.Key, p.now)
			switch {
			case to == r.Partition:
				stayed++
			case record.Value == nil:
				delete(moved, string(record.Key))
			case len(moved) < sampledKeys:
				moved[string(record.Key)] = to
			}
			fits = p.explains(hash, record.Key, r.Partition)
			mayHaveGrown := len(moved) > 0 || stayed < sampledKeys
			return fits && mayHaveGrown
		})
		if err != nil || !fits {
			return nil, err
		}
		if len(moved) > 0 || stayed >= sampledKeys {
			break
		}
	}
	return moved, nil
}

// lacksAny reports whether some moved key has no record in its new partition. A table whose rows
// were all written again after the growth is right.
func (p *placement) lacksAny(ctx context.Context, hash graph.KeyHash, moved map[string]int32) (bool, error) {
	lacks, fits := false, true
	for _, r := range p.ranges {
		wanted := make(map[string]bool)
		for key, to := range moved {
			if to == r.Partition {
				wanted[key] = true
			}
		}
		if len(wanted) == 0 {
			continue
		}
		// Any hash explains a single old partition, so all others get a chance to disprove it.
		sampled := 0
		err := p.each(ctx, r, func(record changelog.Record) bool {
			sampled++
			delete(wanted, string(record.Key))
			fits = p.explains(hash, record.Key, r.Partition)
			isDecided := lacks || len(wanted) == 0
			hasEnough := isDecided && sampled >= sampledKeys
			return fits && !hasEnough
		})
		if err != nil || !fits {
			return false, err
		}
		lacks = lacks || len(wanted) > 0
	}
	return lacks, nil
}

// grownSourceTables returns those of upgrade.GrownTables whose keys show that they have grown.
func (c *Cluster) grownSourceTables(ctx context.Context, counts map[string]int32, topics upgrade.Topics) (
	grown []grownInput, _ error) {
	tables, err := upgrade.GrownTables(ctx, c.Graph, counts, topics)
	if err != nil {
		return nil, err
	}
	for _, g := range grownInputs(tables) {
		isStranded, err := c.withPlacement(ctx, g, (*placement).hasStrandedRows)
		if err != nil {
			return nil, err
		}
		if isStranded {
			grown = append(grown, g)
		}
	}
	return grown, nil
}

// remedyFor is grownInput.remedy, unless the producers use a partitioner that is not declared.
// Repartition would then send most keys away from their state.
func (c *Cluster) remedyFor(ctx context.Context, g grownInput, hasTable bool) string {
	remedy := g.remedy(c.Application, hasTable)
	if g.isNew || g.was == 1 || g.isForeign(c.Application) {
		return remedy
	}
	ctx, cancel := context.WithTimeout(ctx, sampleWithin)
	defer cancel()
	isUndeclared, err := c.withPlacement(ctx, g, func(p *placement, ctx context.Context) (bool, error) {
		hash, isKnown, err := p.producersHash(ctx)
		g.sampledHash = hash
		return !isKnown || hash != graph.Java, err
	})
	switch {
	case err != nil:
		return "if its producers hash keys as Java's do, " + remedy
	case !isUndeclared:
		return remedy
	case hasTable || len(g.topics()) > 1:
		return "declare the producers' partitioner with PartitionedAs or PartitionedBy, and run `plan` (docs/keys.md)"
	}
	g.isUndeclared = true
	return g.remedy(c.Application, hasTable)
}
