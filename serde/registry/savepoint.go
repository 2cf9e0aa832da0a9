package registry

import (
	"context"
	"fmt"
)

// Each implements usertopic.Schemas.
func (c *client) Each(ctx context.Context, topic string, key bool, visit func(id int, text string)) error {
	all, err := (&binder[any]{unbound: unbound[any]{client: c}, subject: topicSubject(topic, key)}).versions(ctx)
	for _, s := range all {
		visit(s.ID, s.Schema.Schema)
	}
	return err
}

// Text implements usertopic.Schemas.
func (c *client) Text(ctx context.Context, id int) (string, error) {
	s, err := c.byID(ctx, id)
	if err != nil && !isMissing(err) {
		return "", requestError(fmt.Sprint("schema ", id), err)
	}
	return s.Schema, nil
}
