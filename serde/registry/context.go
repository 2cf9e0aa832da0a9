package registry

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/serde"
)

// A subject such as ":.eu:orders-value" is in the context ".eu" of the registry. Each context
// counts its own ids. The subjects of changelogs and repartition topics never name a context, so
// the ids in stored bytes are those of the default one.

// of returns a client for the ids and references of a subject. It shares the caches of c.
func (c *client) of(subject string) *client {
	other := &client{connection: c.connection, subject: subject}
	if rest, ok := strings.CutPrefix(subject, ":."); ok {
		if name, _, _ := strings.Cut(rest, ":"); name != "" {
			other.context = ":." + name + ":"
		}
	}
	return other
}

// qualify puts a subject into the client's context, unless it names one.
func (c *client) qualify(subject string) string {
	if strings.HasPrefix(subject, ":.") {
		return subject
	}
	return c.context + subject
}

func (c *client) byID(ctx context.Context, id int) (sr.Schema, error) {
	if c.context == "" {
		return c.sr.SchemaByID(ctx, id)
	}
	s, err := c.sr.SchemaByID(sr.WithParams(ctx, sr.Subject(c.subject)), id)
	if isMissing(err) { // the producer may use another subject of the context
		return c.sr.SchemaByID(sr.WithParams(ctx, sr.Subject(c.context)), id)
	}
	return s, err
}

// referred returns the schema of a reference, and the client for that schema's own references.
func (c *client) referred(ctx context.Context, ref sr.SchemaReference) (sr.Schema, *client, error) {
	// A subject that was deleted still has the schemas that other schemas refer to.
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	subject := c.qualify(ref.Subject)
	found, err := c.version(ctx, subject, ref.Version)
	if isMissing(err) && subject != ref.Subject { // some registries take names as they are
		subject = ref.Subject
		found, err = c.version(ctx, subject, ref.Version)
	}
	return found.Schema, c.of(subject), err
}

// resolveGiven resolves the schema of WithSchema. Its references are in the context of Subject.
func (b *binder[T]) resolveGiven(ctx context.Context, given sr.Schema) (Schema, error) {
	home := b.client.of(b.set.subject)
	if b.at.Use == serde.Owns && home.context != "" {
		// Existing state refers to the default context. Another one must be named from there.
		given.References = slices.Clone(given.References)
		for i, ref := range given.References {
			found, err := b.client.version(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
			if err != nil && !isMissing(err) {
				return Schema{}, err
			}
			// A lookup also finds the name in other contexts, which a registration does not.
			if isMissing(err) || b.client.of(found.Subject).context != "" {
				given.References[i].Subject = home.qualify(ref.Subject)
			}
		}
		return b.client.resolve(ctx, given, 0)
	}
	return home.resolve(ctx, given, 0)
}
