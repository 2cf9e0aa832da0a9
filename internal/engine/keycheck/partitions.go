package keycheck

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/spelling"
)

// Only a sample of an input's keys is checked: the first ones, and then one in sampleEvery. This
// number is a prime, so that a period in the data does not distort the sample.
const (
	sampleFirst = 500
	sampleEvery = 97
	// sampleSure is how many keys must be in a wrong partition before Remedy names a likely cause.
	sampleSure = 8
)

// PartitionCheck says how many keys in a sample of an input are in a wrong partition: not the one
// that the topic's partitioner chooses. A record in a wrong partition does not meet the other
// records and the table rows of its key.
type PartitionCheck struct {
	Topic string // full name
	// HasPartitioner is set if the topic is declared with a partitioner of its own.
	HasPartitioner bool
	Hash           graph.KeyHash
	TakesAnyHash   bool     // see graph.Placing
	With           []string // the topics that must be co-partitioned with it
	HasRows        bool     // it feeds a table that is looked up
	// For an internal topic only the Spelling is checked. Origins are the user's topics upstream of
	// it. CopiesKeys is set if its keys have the bytes that they had there.
	IsInternal, CopiesKeys bool
	Origins                []string
	Spelling               Spelling
	// JoinsByBytes is set if the Spelling matters even in a topic with one partition.
	JoinsByBytes bool
	// Sampled is how many keys were checked, and Misplaced how many of them are in a wrong
	// partition. Records that are processed again count again.
	Sampled, Misplaced int64
	// Example is the first key that was found in a wrong partition.
	Example Misplaced

	skip int // records with a key before the next check
	// all has the sampled keys, and misplaced those in a wrong partition.
	all, misplaced graph.HashFit
	// fewer counts those that the topic's own hash puts there if it has fewer partitions.
	fewer int64
}

// Misplaced is a record whose key belongs to another partition.
type Misplaced struct {
	Partition, Expected int32
	Offset              int64
	Key                 string // in readable form
}

// Due reports whether the next key must be checked. Call it for every record that has a key.
func (p *PartitionCheck) Due() bool {
	if p.skip > 0 {
		p.skip--
		return false
	}
	return true
}

// Count takes the result for one key. hashed is the part of the key that is hashed. actual is the
// partition of the record, and expected is the partition to which the key belongs. key returns the
// key in readable form. Count calls it for the first key in a wrong partition.
func (p *PartitionCheck) Count(hashed []byte, partitions, actual, expected int32, offset int64, key func() string) {
	if p.Sampled++; p.Sampled >= sampleFirst {
		p.skip = sampleEvery - 1
	}
	p.all.Add(hashed, actual, partitions)
	if actual == expected || p.IsInternal {
		return
	}
	if p.Misplaced++; p.Misplaced == 1 {
		p.Example = Misplaced{Partition: actual, Expected: expected, Offset: offset, Key: key()}
	}
	p.misplaced.Add(hashed, actual, partitions)
	for n := actual + 1; n < partitions && p.fewer == p.Misplaced-1; n++ { // one key that does not fit ends it
		if p.Hash.Partition(hashed, n) == actual {
			p.fewer++
		}
	}
}

// Stop ends the checks. It is for a partitioner that panics.
func (p *PartitionCheck) Stop() { p.skip = int(^uint(0) >> 1) }

// Problem describes how many keys are in a wrong partition, with an example.
func (p *PartitionCheck) Problem() string {
	e := p.Example
	return fmt.Sprintf("of %d sampled keys %d lie in another partition than they belong to; for example key %s lies at "+
		"%s/%d@%d and belongs to partition %d",
		p.Sampled, p.Misplaced, e.Key, p.Topic, e.Partition, e.Offset, e.Expected) + p.joins()
}

// Remedy says what the user can do about it.
func (p *PartitionCheck) Remedy() string {
	if !p.HasGrown() {
		return p.producerRemedy()
	}
	return "the topic has probably got more partitions since these records were written, so they miss the later " +
		"records of their keys; read it through a repartition topic (docs/rescaling.md#reprocess-a-grown-input)"
}

// HasGrown reports whether fewer partitions explain all keys in a wrong one, and no other hash
// does. It is a guess.
func (p *PartitionCheck) HasGrown() bool {
	_, hasOtherHash := p.misplaced.Hash()
	return p.Misplaced >= sampleSure && p.FitsFewer() && !hasOtherHash
}

// FitsFewer reports whether keys are in a wrong partition, and fewer partitions explain them all.
// For a few keys, that may be chance.
func (p *PartitionCheck) FitsFewer() bool {
	return p.Misplaced > 0 && !p.HasPartitioner && p.fewer == p.Misplaced
}

// IsSuspect reports whether a key was not in the partition, or did not have the bytes, that the
// topology declares.
func (p *PartitionCheck) IsSuspect() bool { return p.Misplaced > 0 || !p.Spelling.isOwn() }

func (p *PartitionCheck) producerRemedy() string {
	cure := ", or " + repartitioned(p.Topic) + remedyCost
	hash, isKnown := p.misplaced.Hash()
	switch {
	case p.HasPartitioner:
		return "its producers do not partition as the topic's PartitionedBy says: correct one of them" + cure
	case p.Hash != graph.Java:
		return "its producers do not partition as the topic's PartitionedAs says: correct one of them" + cure
	case isKnown && p.Misplaced >= sampleSure:
		cause := "they lie where " + hash.Client() + " puts them: "
		if !p.HasRows || !p.all.Fits(hash) {
			return cause + repartitioned(p.Topic) + remedyCost
		}
		// It may be the stream here, and feed the table of another join.
		return cause + "if it is the table of this join, add .PartitionedAs(" + hash.Code() +
			") to this Topic and .Repartitioned() to the stream's, which keeps the table's rows" + cure
	}
	const asJava = "let its producers hash keys as Java's do " +
		"(murmur2; partitioner=murmur2_random in clients on librdkafka)"
	if len(p.With) > 0 {
		return asJava + cure
	}
	return asJava + ", declare how it is partitioned with PartitionedBy" + cure
}

// Add returns the sum of what two tasks have found in one topic.
func (p PartitionCheck) Add(o PartitionCheck) PartitionCheck {
	if p.Misplaced == 0 {
		p.Example = o.Example
	}
	p.Sampled, p.Misplaced, p.fewer = p.Sampled+o.Sampled, p.Misplaced+o.Misplaced, p.fewer+o.fewer
	p.all, p.misplaced = p.all.Plus(o.all), p.misplaced.Plus(o.misplaced)
	p.Spelling.merge(o.Spelling)
	return p
}

// Readable returns a key for a notice. Strings get the quotes of Go, which leave no control
// character in the log.
func Readable(key any) string {
	text := spelling.KeysOf(nil).Short(key)
	if strings.HasPrefix(text, `"`) {
		return strconv.Quote(spelling.Unquoted(text))
	}
	return text
}
