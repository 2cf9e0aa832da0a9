package keycheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/notice"
)

// KeyNotices returns the notices for what tasks have found in their samples of keys. Their
// problems show keys.
func KeyNotices(checks []PartitionCheck) (out []notice.Notice) {
	for _, p := range Wrong(checks) {
		out = append(out,
			notice.Notice{Kind: notice.Keys, Subject: "topic " + p.Topic, Problem: p.Problem(), Remedy: p.Remedy()})
	}
	return append(out, SpellingNotices(checks)...)
}

// Wrong returns the sums of the topics with keys in wrong partitions. It leaves out a topic that
// has the same partitioner as the other topics, because equal keys still reach the same task.
func Wrong(checks []PartitionCheck) (out []PartitionCheck) {
	if !slices.ContainsFunc(checks, func(p PartitionCheck) bool { return p.Misplaced > 0 }) {
		return nil
	}
	topics := sumByTopic(checks)
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		p := topics[topic]
		all := p.all
		for _, other := range topics {
			if slices.Contains(p.With, other.Topic) || slices.Contains(other.With, topic) {
				all = all.Plus(other.all)
			}
		}
		_, hasOneHash := all.Hash()
		if isAdopted := p.TakesAnyHash && hasOneHash; p.Misplaced > 0 && !isAdopted {
			out = append(out, p)
		}
	}
	return out
}

// SpellingNotices returns those KeyNotices that are about the bytes of keys: at most one for each
// group of co-partitioned topics.
func SpellingNotices(checks []PartitionCheck) (out []notice.Notice) {
	if !slices.ContainsFunc(checks, func(p PartitionCheck) bool { return !p.Spelling.isOwn() }) {
		return nil
	}
	topics := sumByTopic(checks)
	all := slices.Sorted(maps.Keys(topics))
	namedBy := make(map[string][]string) // the matches of a pattern name only the first one
	for _, topic := range all {
		for _, name := range topics[topic].With {
			namedBy[name] = append(namedBy[name], topic)
		}
	}
	for _, topic := range all {
		var group []PartitionCheck
		names := append([]string{topic}, topics[topic].With...)
		for _, name := range names {
			names = append(names, namedBy[name]...)
		}
		for _, name := range names {
			if p, ok := topics[name]; ok {
				group = append(group, p)
				delete(topics, name)
			}
		}
		if subject, problem := spellingProblem(group); problem != "" {
			out = append(out,
				notice.Notice{Kind: notice.Keys, Subject: subject, Problem: problem, Remedy: spellingRemedy(group)})
		}
	}
	return out
}

func sumByTopic(checks []PartitionCheck) map[string]PartitionCheck {
	topics := make(map[string]PartitionCheck)
	for _, p := range checks {
		if sum, ok := topics[p.Topic]; ok {
			p = sum.Add(p)
		}
		topics[p.Topic] = p
	}
	return topics
}

func spellingProblem(group []PartitionCheck) (subject, problem string) {
	for _, a := range group {
		for _, b := range group {
			if x, y, differs := a.Spelling.against(&b.Spelling); differs {
				return "keys of topics " + a.Topic + " and " + b.Topic, fmt.Sprintf("they are encoded differently, so "+
					"equal keys do not meet; %s has keys such as %#q, and %s such as %#q",
					a.shown(), x, b.shown(), y)
			}
		}
	}
	for _, p := range group {
		if s := p.Spelling; s.IsMixed() {
			return "keys of topic " + p.Topic, fmt.Sprintf("they are encoded in several ways, such as %#q and %#q, so "+
				"equal keys may lie in different partitions%s", s.Examples[0], s.Examples[1], p.joins())
		}
	}
	return "", ""
}

// shown returns the name of the topic, for an internal one with the topics that it comes from.
func (p *PartitionCheck) shown() string {
	if len(p.Origins) == 0 {
		return p.Topic
	}
	return p.Topic + ", which comes from " + strings.Join(p.Origins, " and ") + ","
}

// joins returns the end of a problem, which names the other topics.
func (p *PartitionCheck) joins() string {
	if len(p.With) == 0 {
		return ""
	}
	return "; they must meet the keys of " + strings.Join(p.With, " and ")
}

func spellingRemedy(group []PartitionCheck) string {
	var users, strays []string
	also := ""
	for _, p := range group {
		if !p.IsInternal {
			users = append(users, p.Topic)
		}
		switch {
		case p.Spelling.isOwn():
		case !p.IsInternal:
			strays = append(strays, p.Topic)
		case p.CopiesKeys:
			strays, also = append(strays, p.Origins...), ", and remove the Repartition that writes "+p.Topic
		}
	}
	if len(strays) == 0 {
		strays = users
	}
	if len(strays) == 0 {
		return "give both sides the same serde with WithKey" + remedyCost
	}
	slices.Sort(strays)
	return repartitioned(slices.Compact(strays)...) + also + remedyCost
}

func repartitioned(topics ...string) string {
	return "add .Repartitioned() to the Topic of " + strings.Join(topics, " and of ")
}

const remedyCost = "; if stores have rows of these keys, that costs a reset of the application (docs/keys.md)"
