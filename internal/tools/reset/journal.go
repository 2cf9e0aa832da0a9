package reset

import (
	"context"
	"fmt"
	"strings"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/twmb/franz-go/pkg/kgo"
)

// findCorrections prepares a tombstone for each entry of the journal. The new state will not have
// the corrections, so they must no longer excuse differences.
func (p *Plan) findCorrections(ctx context.Context, topic string) error {
	ranges, err := p.c.Ranges(ctx, admin.Written, topic)
	if err != nil {
		return err
	}
	exists := make(map[string]bool)
	err = p.c.Read(ctx, ranges[0], func(r changelog.Record) error {
		exists[string(r.Key)] = r.Value != nil
		return nil
	})
	for key := range exists {
		if exists[key] && strings.HasPrefix(key, "journal/") {
			p.tombstones = append(p.tombstones, &kgo.Record{Topic: topic, Key: []byte(key)})
		}
	}
	p.Corrections = len(p.tombstones)
	return err
}

func (p *Plan) clearJournal(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.c.Client.Close)() // records that were sent once ignore their context
	if err := p.c.Client.ProduceSync(ctx, p.tombstones...).FirstErr(); err != nil {
		return fmt.Errorf("clear the journal of corrections in %s: %w", p.tombstones[0].Topic, err)
	}
	return nil
}
