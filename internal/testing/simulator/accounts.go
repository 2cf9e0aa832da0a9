//go:build scenarios

package simulator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
)

// readResults reads the outputs and, in the simulation Faults, the records that the application
// has kept. It reports whether there were new ones.
func (s *run) readResults() (hasNew bool, err error) {
	hasNew, err = s.read(s.outputs)
	if err != nil || s.Simulation != Faults {
		return hasNew, err
	}
	if s.kept == nil {
		topic := graph.DroppedTopic(s.application())
		topics, err := s.admin.ListTopics(context.Background(), topic)
		if err != nil || !topics.Has(topic) { // the first start creates it
			return hasNew, err
		}
		if s.kept, err = s.newReader([]string{topic}); err != nil {
			return hasNew, err
		}
	}
	hasKept, err := s.read(s.kept)
	return hasNew || hasKept, err
}

// keptRecords returns those that readResults has read.
func (s *run) keptRecords() (all []catalog.Kept) {
	if s.kept == nil {
		return nil
	}
	for _, r := range s.kept.records {
		k := catalog.Kept{Key: r.Key, Value: r.Value, Headers: map[string]string{}}
		for _, h := range r.Headers {
			k.Headers[h.Key] = string(h.Value)
		}
		all = append(all, k)
	}
	return all
}

// Accounts says how many histories of Faults had each kind of bad record, and each reason to keep
// one. lacking has those that none had.
func (c *Coverage) Accounts() (report string, lacking []string) {
	var b strings.Builder
	b.WriteString("histories with each kind of bad record, and with each reason to keep one:\n")
	for _, name := range c.accounts.names() {
		fmt.Fprintf(&b, "%6d %s\n", c.accounts[name], name)
	}
	all := slices.Clone(catalog.BadRecords)
	for _, reason := range graph.Kept {
		if reason != "no_time" { // with NewStrict, only a log without any timestamp has no estimate
			all = append(all, "kept as "+reason)
		}
	}
	return b.String(), slices.DeleteFunc(all, func(name string) bool { return c.accounts[name] > 0 })
}
