package registry

import (
	"cmp"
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

// isWithheld reports whether a schema is only not registered because this Bind must not do that.
func isWithheld(err error) bool { return errors.Is(err, errDryRun) || errors.Is(err, errLater) }

// register returns the id of a new schema. A dry run only asks whether the registry would take it.
func (c *client) register(ctx context.Context, subject string, s sr.Schema, isDryRun bool) (int, error) {
	if isDryRun {
		return 0, cmp.Or(c.checkCompatible(ctx, subject, s), errDryRun)
	}
	return c.sr.RegisterSchema(ctx, subject, s, -1, -1)
}

// checkCompatible returns the error with which the subject would refuse a schema.
func (c *client) checkCompatible(ctx context.Context, subject string, s sr.Schema) error {
	const asOnRegistering = -2 // the subject's compatibility level says which versions count
	got, err := c.sr.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, asOnRegistering, s)
	switch {
	case isMissing(err) || err == nil && got.Is:
		return nil
	case err != nil:
		return err
	}
	why := "the schema is incompatible with its subject: " + strings.Join(got.Messages, "; ")
	return &sr.ResponseError{StatusCode: http.StatusConflict, ErrorCode: http.StatusConflict, Message: why}
}
