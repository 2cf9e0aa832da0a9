package registry

import (
	"context"
	"fmt"
)

// Rows name their schemas by id. With these methods, savepoints check that ids keep their meaning.

// EachSchema calls visit for the versions of a topic's subject, the oldest first.
func (u unbound[T]) EachSchema(ctx context.Context, topic string, key bool, visit func(id int, text string)) error {
	if u.client == nil {
		return errNoRegistry
	}
	all, err := (&binder[T]{unbound: u, subject: topicSubject(topic, key)}).versions(ctx)
	for _, s := range all {
		visit(s.ID, s.Schema.Schema)
	}
	return err
}

// SchemaText returns the schema with an id; empty if there is none.
func (u unbound[T]) SchemaText(ctx context.Context, id int) (string, error) {
	if u.client == nil {
		return "", errNoRegistry
	}
	s, err := u.client.byID(ctx, id)
	if err != nil && !isMissing(err) {
		return "", requestError(fmt.Sprint("schema ", id), err)
	}
	return s.Schema, nil
}
