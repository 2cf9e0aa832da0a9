package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
)

// registries returns the schema registry of a topic, or nil if the topology has none. Buffers bind
// their serdes only in a task, so they get the registry of another topic.
func registries(ctx context.Context, c *admin.Client) func(topic string) usertopic.Schemas {
	found := make(map[string]usertopic.Schemas)
	for _, bind := range c.Graph.Bind {
		_ = bind(usertopic.CollectSchemas(usertopic.ReadOnly(ctx), found), c.Application) // it may not fit the state
	}
	var other usertopic.Schemas
	for _, topic := range slices.Sorted(maps.Keys(found)) {
		other = cmp.Or(other, found[topic])
	}
	return func(topic string) usertopic.Schemas {
		if strings.HasPrefix(topic, c.Application+"-") {
			return cmp.Or(found[topic], other)
		}
		return found[topic]
	}
}

func schemasOf(ctx context.Context, r usertopic.Schemas, topic string, key bool) (all []Schema, err error) {
	err = r.Each(ctx, topic, key, func(id int, text string) { all = append(all, Schema{id, text}) })
	return all, err
}

func (x *copier) saveSchemas(ctx context.Context) (err error) {
	all := registries(ctx, x.c)
	for _, t := range x.Topics {
		if r := all(t.Name); r != nil && (t.Records() > 0 || t.Role == Internal) {
			if t.KeySchemas, err = schemasOf(ctx, r, t.Name, true); err != nil {
				return err
			}
			if t.ValueSchemas, err = schemasOf(ctx, r, t.Name, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSchemas refuses a registry in which the ids in the rows mean something else.
func (p *Plan) checkSchemas(ctx context.Context) error {
	all := registries(ctx, p.Client)
	for _, f := range p.Fills {
		r := all(f.Topic)
		if r == nil || f.Saved == nil {
			continue
		}
		for _, s := range slices.Concat(f.Saved.KeySchemas, f.Saved.ValueSchemas) {
			if text, err := r.Text(ctx, s.ID); err != nil {
				return err
			} else if text != s.Text {
				return Refuse("the records of %s name their schema by the id %d, which has another schema or none in this "+
					"registry; use the registry of the savepoint, or import its subjects with their ids (mode IMPORT): "+
					"manifest.json has them", f.Saved.Name, s.ID)
			}
		}
	}
	return nil
}

// bindSerdes registers the schemas that a start would. Keys must get their old id, because rows and
// partitions are found by their bytes.
func (p *Plan) bindSerdes(ctx context.Context) error {
	for _, bind := range p.Client.Graph.Bind {
		if err := bind(ctx, p.Application); err != nil {
			return fmt.Errorf("prepare the serdes: %w", err)
		}
	}
	all := registries(ctx, p.Client)
	for _, f := range p.Fills {
		if all(f.Topic) == nil || f.Saved == nil || len(f.Saved.KeySchemas) == 0 || f.Saved.Role == Input {
			continue
		}
		now, err := schemasOf(ctx, all(f.Topic), f.Topic, true)
		if err != nil {
			return err
		}
		if was := f.Saved.KeySchemas[0]; len(now) > 0 && now[0].ID != was.ID {
			return Refuse("the keys of %s have the schema id %d, and would get %d; delete the subject %s-key, and register "+
				"this schema as its first version: %s", f.Saved.Name, was.ID, now[0].ID, f.Topic, was.Text)
		}
	}
	return nil
}
