package serve

import (
	"fmt"
	"net/http"
)

// AuthorizeCopy returns an error unless a request that has passed Authorize may also read these
// stores whole. See AuthorizeRecords for the reason, and for selectors.
func (c Config) AuthorizeCopy(r *http.Request, stores, selectors []string) error {
	if c.Authorize == nil {
		return nil
	}
	for _, name := range stores {
		query := asQuery(r, "/stores/", name, selectors)
		if err := c.Authorize(query); err != nil {
			return fmt.Errorf("a copy needs access to every store of its task, and HTTP.Authorize refuses %s: %w; "+
				"let HTTP.Transport add the credentials", query.URL.Path, err)
		}
	}
	return nil
}
