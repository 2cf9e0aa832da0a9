//go:build scenarios

package reconcile

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/topology"
)

func TestNoSinceInTheFutureIsAdvised(t *testing.T) {
	for first, isAdvised := range map[int64]bool{1: true, time.Now().UnixMilli(): false} {
		s := newScene(t, withLog, hourly)
		s.limit(recompute.Retention, first+hourMs)
		s.derive()
		j := &job{facts: s.facts, source: new(recompute.Job)}
		var text string
		for _, target := range j.allTargets() {
			for _, d := range s.doubtsOf(target) {
				text += d.why + "\n"
			}
		}
		if !strings.Contains(text, "retention has removed") || strings.Contains(text, ", or --since ") != isAdvised {
			t.Errorf("with input from %d on, the reasons are %q", first, text)
		}
	}
}

func TestDoubtsAboutDeadLettersHaveTheAliasOfTheNode(t *testing.T) {
	s := newScene(t, withLog, func(b *topology.Builder) {
		b.Stream(words).MapValues(strings.ToUpper).GroupByKey().Count("r", few)
	})
	s.doubtLetter(letter{node: "KSTREAM-MAPVALUES-0000000001", topic: "words"}, otherLetters)
	if len(s.doubts) != 1 || !strings.Contains(s.doubts[0].why, `other dead letters at "map-values-1" than`) {
		t.Errorf("the doubts are %+v", s.doubts[0])
	}
}
