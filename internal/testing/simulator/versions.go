package simulator

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Some results depend on the order of records, so two versions of one build can differ and both be
// right. After a cut-over the outputs then begin with the results of one version, and go on with
// what follows from those of the other. No model explains that. So the versions are compared at
// each cut-over, and a node is not judged if they differ before it. What a cut-over itself loses or
// repeats is only on one side, in the node's own topic, and is judged.

// versions is what is known of the applications that have written the outputs.
type versions struct {
	writers sync.Map // the application, by producer id
	differ  sync.Map // by output topic: whether each version has a result that the other lacks
}

// writer notes the producer ids of an application.
type writer struct {
	*versions
	application string
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (w writer) OnProduceRecordUnbuffered(r *kgo.Record, err error) {
	if _, isKnown := w.writers.Load(r.ProducerID); err == nil && !isKnown {
		w.writers.Store(r.ProducerID, w.application)
	}
}

func (v *versions) writerOf(r *kgo.Record) any {
	application, _ := v.writers.Load(r.ProducerID)
	return application
}

// savedEnds returns where the topics ended at a savepoint.
func savedEnds(dir string) (map[partition]int64, error) {
	var manifest struct {
		Topics []struct {
			Name       string
			Partitions []struct{ End int64 }
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "manifest.json"))
	if err = errors.Join(err, json.Unmarshal(text, &manifest)); err != nil {
		return nil, fmt.Errorf("read the savepoint in %s: %w", dir, err)
	}
	ends := make(map[partition]int64)
	for _, t := range manifest.Topics {
		for i, p := range t.Partitions {
			ends[partition{topic: t.Name, number: int32(i)}] = p.End
		}
	}
	return ends, nil
}

// compareVersions compares what a version has sent to its trial topics with the real results of
// the same input.
func (s *run) compareVersions(heir string, isOfSameInput func(*kgo.Record) bool) error {
	all, err := s.admin.ListTopics(s.ctx)
	if err != nil {
		return err
	}
	topics := s.topics(isOutput)
	for _, name := range s.topics(isOutput) {
		if trial := graph.TrialTopic(heir, name); all.Has(trial) {
			topics = append(topics, trial)
		}
	}
	o, err := s.newReader(topics)
	if err != nil {
		return err
	}
	defer o.client.Close()
	if _, err := s.read(o); err != nil {
		return err
	}
	for _, topic := range s.topics(isOutput) {
		balance := make(map[string]int)
		for _, r := range o.records {
			result := fmt.Sprint(r.Key, r.Value, r.Timestamp.UnixMilli())
			if r.Topic == topic && isOfSameInput(r) {
				balance[result]++
			} else if r.Topic == graph.TrialTopic(heir, topic) {
				balance[result]--
			}
		}
		var onlyReal, onlyTrial int
		for _, n := range balance {
			onlyReal, onlyTrial = onlyReal+max(0, n), onlyTrial+max(0, -n)
		}
		if was, _ := s.versions.differ.Load(topic); onlyReal+onlyTrial > 0 {
			s.tell("  %s has %d results that the trial topic lacks, and lacks %d", topic, onlyReal, onlyTrial)
			s.versions.differ.Store(topic, was == true || onlyReal > 0 && onlyTrial > 0)
		}
	}
	return nil
}

// explains reports whether a verdict is about the results of a node that the versions' difference
// may have reached. The topics are in the order of their nodes, and end with their names.
func (v *versions) explains(verdict error, topics []string) bool {
	node, _, isOfResults := strings.Cut(verdict.Error(), " = ")
	if !isOfResults || strings.Contains(node, " ") {
		return false
	}
	for _, topic := range topics {
		onBothSides, differs := v.differ.Load(topic)
		if strings.HasSuffix(topic, node) {
			return onBothSides == true
		} else if differs {
			return true
		}
	}
	return false
}
