package registry

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/twmb/franz-go/pkg/sr"
)

// forTools returns the client and the settings for a Bind, which the command line may override.
func forTools(ctx context.Context, c *client, set settings) (*client, settings) {
	if r := usertopic.StandIn.Load(); r != nil {
		c, set.register, set.version = (*r).(*Registry).client, registerAll, 0
	}
	if usertopic.IsReadOnly(ctx) {
		set.register, set.isReadOnly = registerNone, true
	}
	set.isDryRun = usertopic.IsDryRun(ctx)
	set.trial = usertopic.TrialOf(ctx)
	return c, set
}

// errDryRun ends a Bind at the point where it would register a schema.
var errDryRun error = &MismatchError{Err: errors.New("a dry run registers no schema")}

// register returns the id of a new schema. A dry run only asks whether the registry would take it.
func (b *binder[T]) register(ctx context.Context, subject string, s Schema) (int, error) {
	if !b.set.isDryRun {
		return b.client.sr.RegisterSchema(ctx, subject, s.wire(), -1, -1)
	}
	const asOnRegistering = -2 // the subject's compatibility level says which versions count
	got, err := b.client.sr.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, asOnRegistering, s.wire())
	switch {
	case isMissing(err) || err == nil && got.Is:
		return 0, errDryRun
	case err != nil:
		return 0, err
	}
	why := "the schema is incompatible with its subject: " + strings.Join(got.Messages, "; ")
	return 0, &sr.ResponseError{StatusCode: http.StatusConflict, ErrorCode: http.StatusConflict, Message: why}
}
