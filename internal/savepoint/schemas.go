package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/shape"
)

// registry is a serde of a schema registry.
type registry interface {
	EachSchema(ctx context.Context, topic string, key bool, visit func(id int, text string)) error
	SchemaText(ctx context.Context, id int) (string, error)
}

// registryIn returns the first serde that has a registry, or nil.
func registryIn(serdes ...any) registry {
	for _, s := range serdes {
		if w, ok := s.(shape.Wrapper); ok {
			s = registryIn(w.WrappedSerde())
		}
		if r, ok := s.(registry); ok {
			return r
		}
	}
	return nil
}

// registries returns the registry of each topic whose records a savepoint may have.
func registries(g *engine.Graph, app string) map[string]registry {
	out := make(map[string]registry)
	for _, t := range g.Globals {
		out[t.Topic] = registryIn(slices.Concat(t.Store.KeySerdes, t.Store.ValueSerdes)...)
	}
	for _, s := range g.Subs {
		for _, d := range s.Stores {
			out[engine.LogTopic(app, d)] = registryIn(slices.Concat(d.KeySerdes, d.ValueSerdes)...)
		}
		for _, o := range s.Outputs {
			if x := o.Node.Serdes; o.Repartition && x != nil {
				out[o.Full(app)] = registryIn(reflect.ValueOf(x.Key).Elem().Interface(),
					reflect.ValueOf(cmp.Or(x.Value, x.Key)).Elem().Interface())
			}
		}
	}
	return out
}

func schemasOf(ctx context.Context, r registry, topic string, key bool) (all []Schema, err error) {
	err = r.EachSchema(ctx, topic, key, func(id int, text string) { all = append(all, Schema{id, text}) })
	return all, err
}

func (x *copier) saveSchemas(ctx context.Context) (err error) {
	for name, r := range registries(x.c.Graph, x.Application) {
		if t := x.Topic(name); t != nil && r != nil {
			if t.KeySchemas, err = schemasOf(ctx, r, name, true); err != nil {
				return err
			}
			if t.ValueSchemas, err = schemasOf(ctx, r, name, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkSchemas refuses a registry in which the ids in the rows mean something else.
func (p *Plan) checkSchemas(ctx context.Context) error {
	all := registries(p.Client.Graph, p.Application)
	for _, f := range p.Fills {
		r := all[f.Topic]
		if r == nil || f.Saved == nil {
			continue
		}
		for _, s := range slices.Concat(f.Saved.KeySchemas, f.Saved.ValueSchemas) {
			if text, err := r.SchemaText(ctx, s.ID); err != nil {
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
	all := registries(p.Client.Graph, p.Application)
	for _, f := range p.Fills {
		if all[f.Topic] == nil || f.Saved == nil || len(f.Saved.KeySchemas) == 0 || f.Saved.Role == Input {
			continue
		}
		now, err := schemasOf(ctx, all[f.Topic], f.Topic, true)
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
