package keycheck

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const (
	// FewestKeys is how many keys a proof needs at least. A few records that were sent by hand must
	// stop nobody.
	FewestKeys = 20
	// proofBits makes that 48 keys with two partitions, where each key fits any hash half of the time.
	proofBits = 48
)

// Bits says how unlikely it is that so many keys fit a hash by chance: one in 2^Bits.
func Bits(keys int64, partitions int32) float64 {
	return float64(keys) * math.Log2(float64(partitions))
}

// IsProof reports whether so many keys show how the producers of a topic partition it.
func IsProof(keys int64, partitions int32) bool {
	return keys >= FewestKeys && Bits(keys, partitions) >= proofBits
}

// Key is a key in a partition.
type Key struct {
	Hashed    []byte // the bytes that have decided the partition
	Decoded   any    // a pointer, or nil
	Partition int32
	// A key of a stream can have records that were done when the instance started, and later ones.
	// With neither, the application never reads it. The rows of a table are always pending.
	IsDone, IsPending bool
}

// Sample has keys of an input. That of a repartition topic has none, since kolk places them itself.
type Sample struct {
	graph.Placing
	Topic      string
	IsInternal bool
	Partitions int32
	Keys       []Key                // without repetitions
	Encode     func(key any) []byte // the result of BindKey, or nil
}

// Fit returns which hashes fit the keys.
func (s *Sample) Fit() (fit graph.HashFit) {
	for _, k := range s.Keys {
		fit.Add(k.Hashed, k.Partition, s.Partitions)
	}
	return fit
}

// with returns a sample of the keys for which keep returns true.
func (s *Sample) with(keep func(Key) bool) *Sample {
	part := *s
	part.Keys = slices.DeleteFunc(slices.Clone(s.Keys), func(k Key) bool { return !keep(k) })
	return &part
}

// spell returns the bytes that a key would have in the topic, as far as they are known.
func (s *Sample) spell(k Key) []byte {
	if s.Encode != nil && k.Decoded != nil {
		if own := s.Encode(k.Decoded); own != nil {
			return own
		}
	}
	return k.Hashed
}

// hasOwnBytes reports whether the producers encode keys as the topic's serde does.
func (s *Sample) hasOwnBytes() bool {
	var equal int64
	for _, k := range s.Keys {
		if bytes.Equal(s.spell(k), k.Hashed) {
			equal++
		}
	}
	return graph.IsNearlyAll(equal, int64(len(s.Keys)))
}

// hash returns the hash that places the keys. isKnown is false if they show none, or several.
func (s *Sample) hash() (_ graph.KeyHash, isKnown bool) {
	if s.IsInternal {
		return s.Hash, true
	}
	hash, isKnown := s.Fit().Usual()
	return hash, isKnown && len(s.Keys) > 0
}

// missing returns the keys of another topic that s would have in other partitions.
func (s *Sample) missing(o *Sample) (lost graph.HashFit) {
	hash, _ := s.hash()
	isSpelled := s.hasOwnBytes()
	for _, k := range o.Keys {
		hashed := k.Hashed
		if isSpelled {
			hashed = s.spell(k)
		}
		if hash.Partition(hashed, o.Partitions) != k.Partition {
			lost.Add(k.Hashed, k.Partition, o.Partitions)
		}
	}
	return lost
}

// areMany reports whether some of the keys are enough for a proof, and more than strays.
func (s *Sample) areMany(keys int64) bool {
	all := int64(len(s.Keys))
	return IsProof(keys, s.Partitions) && !graph.IsNearlyAll(all-keys, all)
}

// splitKeys says how the producers of a stream put many keys into two partitions each, or returns
// "".
func (s *Sample) splitKeys() string {
	// In a table the newest row counts, and a producer may have written all rows again.
	if !s.IsKeyed || s.IsTable {
		return ""
	}
	s = s.with(func(k Key) bool { return k.IsDone || k.IsPending })
	homes, isSplit := make(map[string]Key), make(map[string]bool)
	for _, k := range s.Keys {
		name := string(s.spell(k))
		if home, ok := homes[name]; ok && home.Partition != k.Partition {
			// A refusal saves nothing if the key is split already, and only one producer goes on.
			isOver := home.IsDone && k.IsDone && !(home.IsPending && k.IsPending)
			if !isOver {
				isSplit[name] = true
			}
		}
		homes[name] = k
	}
	if !s.areMany(int64(len(isSplit))) {
		return ""
	}
	split := fmt.Sprintf("%d of %d sampled keys are in two partitions, because ", len(isSplit), len(homes))
	if _, hasOneHash := s.hash(); hasOneHash {
		return split + "its producers serialize them differently"
	}
	for _, first := range graph.KeyHashes {
		usual := Sample{Placing: graph.Placing{Hash: first}, IsInternal: true}
		if second, isKnown := usual.missing(s).Usual(); isKnown {
			return split + "some producers partition it as " + first.Client() + " does, and others as " + second.Client()
		}
	}
	return "" // a partitioner that kolk does not know, or a topic that has grown
}

// Group has the samples of the inputs whose equal keys must meet.
type Group []*Sample

// Conflict is the proof that the keys of a topic do not meet their equals.
type Conflict struct{ Topic, Problem, Remedy string }

// Conflict returns nil unless the samples prove one.
func (g Group) Conflict() *Conflict {
	// The producers of other keys may be gone. They would refuse each start until retention ends.
	var pending Group
	for _, s := range g {
		pending = append(pending, s.with(func(k Key) bool { return k.IsPending }))
	}
	isJoined := slices.ContainsFunc(g, func(s *Sample) bool { return s.IsJoined })
	odd := slices.DeleteFunc(slices.Clone(pending), (*Sample).isAsDeclared)
	for _, s := range append(odd, pending...) { // so that the error names the topic whose declaration is wrong
		for _, other := range pending {
			if problem := s.against(other, isJoined); problem != "" {
				return &Conflict{s.Topic, problem, g.remedy()}
			}
		}
	}
	for _, s := range g {
		if problem := s.splitKeys(); problem != "" {
			return &Conflict{s.Topic, problem, g.remedy()}
		}
	}
	return nil
}

// against says why many keys of s are not where another topic has them, or returns "".
func (s *Sample) against(other *Sample, isJoined bool) string {
	theirs, isKnown := other.hash()
	isProven := isKnown && (other.IsInternal || IsProof(int64(len(other.Keys)), other.Partitions))
	// The rows of a table with several hashes may all have been written again, in the right
	// partitions.
	_, hasOneHash := s.hash()
	if s == other || !isProven || s.IsTable && !hasOneHash {
		return ""
	}
	mustMeet := s
	if !isJoined { // merged topics are right as long as each has keys of its own
		mustMeet = s.sharedWith(other)
	}
	lost := other.missing(mustMeet)
	ours, isKnown := lost.Usual()
	if !isKnown || !s.areMany(lost.Keys()) {
		return ""
	}
	cause := "they are serialized differently"
	if ours != theirs {
		cause = "they are partitioned as " + ours.Client() + " does it, and that topic as " + theirs.Client() + " does"
	}
	return fmt.Sprintf("%d of %d sampled keys cannot meet the equal keys of %s, because %s",
		lost.Keys(), len(s.Keys), other.Topic, cause)
}

// sharedWith returns a sample of the keys that another one has too.
func (s *Sample) sharedWith(other *Sample) *Sample {
	has := make(map[string]bool)
	for _, k := range other.Keys {
		has[string(other.spell(k))] = true
	}
	return s.with(func(k Key) bool { return has[string(other.spell(k))] })
}

// isAsDeclared reports whether all keys have the partitions and bytes that the topology declares.
func (s *Sample) isAsDeclared() bool { return s.Fit().Fits(s.Hash) && s.hasOwnBytes() }

// IsAsDeclared reports whether the keys of all topics are as the topology declares.
func (g Group) IsAsDeclared() bool {
	return !slices.ContainsFunc(g, func(s *Sample) bool { return !s.isAsDeclared() })
}

// leader returns the topic whose keys should stay in their partitions, or nil if kolk cannot place
// keys as any of them does. A table comes before a stream, because its rows cannot move.
func (g Group) leader() *Sample {
	canLead := func(s *Sample) bool {
		_, isKnown := s.hash()
		return !s.IsInternal && isKnown && s.hasOwnBytes()
	}
	for _, isBest := range []func(*Sample) bool{
		func(s *Sample) bool { return s.IsInternal && !s.CanFollow },
		func(s *Sample) bool { return canLead(s) && s.IsTable },
		canLead,
	} {
		if i := slices.IndexFunc(g, isBest); i >= 0 {
			return g[i]
		}
	}
	return nil
}

// remedy returns the lines that make all keys meet.
func (g Group) remedy() string {
	var steps, moved []string
	leader := g.leader()
	for _, s := range g {
		if s.IsInternal {
			continue
		}
		hash, isKnown := s.hash()
		all := int64(len(s.Keys))
		stays := leader != nil && isKnown && s.hasOwnBytes() && graph.IsNearlyAll(all-leader.missing(s).Keys(), all)
		switch {
		case !stays:
			moved = append(moved, s.Topic)
		case hash == s.Hash:
		case hash == graph.Java:
			steps = append(steps, "remove PartitionedAs from the Topic of "+s.Topic)
		default:
			steps = append(steps, "add .PartitionedAs("+hash.Code()+") to the Topic of "+s.Topic)
		}
	}
	if len(moved) > 0 {
		steps = append(steps, repartitioned(moved...))
	}
	return strings.Join(steps, ", and ") + " (docs/keys.md)"
}
