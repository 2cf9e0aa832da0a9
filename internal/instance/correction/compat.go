package correction

import (
	"errors"
	"net/http"
	"strings"

	"github.com/kolkstreams/kolk/internal/instance/serve"
)

// isFromOldMember reports whether an error is the response of 0.3.0 to an erase. With --instance, a
// command does not see the group. Only the message depends on this.
func isFromOldMember(err error) bool {
	s, ok := errors.AsType[*serve.StatusError](err)
	return ok && s.Status == http.StatusBadRequest && strings.Contains(s.Text, "IsPart")
}
