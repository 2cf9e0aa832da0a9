package usertopic

import "context"

// Schemas is the schema registry of a serde.
type Schemas interface {
	// Each calls visit for the versions of a topic's subject, the oldest first.
	Each(ctx context.Context, topic string, key bool, visit func(id int, text string)) error
	// Text returns the schema with an id; empty if there is none.
	Text(ctx context.Context, id int) (string, error)
}

type schemasKey struct{}

// CollectSchemas returns a context with which serde.Bind notes the registry of each topic, however
// the serde is wrapped.
func CollectSchemas(ctx context.Context, byTopic map[string]Schemas) context.Context {
	return context.WithValue(ctx, schemasKey{}, byTopic)
}

// NoteSchemas is called by Bind.
func NoteSchemas(ctx context.Context, topic string, s Schemas) {
	if byTopic, ok := ctx.Value(schemasKey{}).(map[string]Schemas); ok {
		byTopic[topic] = s
	}
}
