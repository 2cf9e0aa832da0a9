package engine

import "strings"

// The name of an aggregation's repartition topic has one of these endings if the topic does not
// have the values of the records.
const (
	PartialsEnding = "-partials"
	NoValuesEnding = "-no-values"
)

// Variants returns the other repartition topics that may bring the same records to an aggregation,
// each in another form.
func (t Topic) Variants() (others []Topic) {
	base := strings.TrimSuffix(strings.TrimSuffix(t.Name, PartialsEnding), NoValuesEnding)
	for _, ending := range []string{"", PartialsEnding, NoValuesEnding} {
		other := t
		if other.Name = base + ending; other != t {
			others = append(others, other)
		}
	}
	return others
}

// TopicSince is Since for a repartition topic. A topic that replaces a variant lacks no more
// records than that one.
func (c *Committed) TopicSince(t Topic) int64 {
	for _, each := range append([]Topic{t}, t.Variants()...) {
		if p := c.Meta.Part(NameHash(each.Full(""))); p != nil && !c.Behind(p) {
			return p.Since
		}
	}
	return c.Since(NameHash(t.Full("")), false)
}
