package sqlsink

import (
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/report/reporttest"
)

func TestRemedyForAnEmptiedTableDeletesOnlyOffsets(t *testing.T) {
	sink := &Sink{name: "copy", topic: "out", table: "offsets", upsert: &upsert{table: "copy"}}
	p := newPartition(newMember(sink, instance.Config{Observer: reporttest.New()}, nil), nil, 0)
	p.contents = contents{MayBeEmpty: true, EmptiedAt: time.Now().UnixMilli()}
	p.checkEmptied(t.Context(), nil)
	const want = "run: DELETE FROM offsets WHERE sink = 'copy' AND topic = 'out' AND topic_partition >= 0"
	if got := p.remedies[concern{0, "emptied"}]; !strings.HasSuffix(got, want) {
		t.Errorf("the remedy is %q, want the end %q", got, want)
	}
}
