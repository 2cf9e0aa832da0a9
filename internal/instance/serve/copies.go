package serve

import (
	"fmt"
	"net/http"
	"strings"
)

// AuthorizeCopy returns an error unless a request that has passed Authorize may also read these
// stores whole. An Authorize that protects stores by path does not know the route of copies, so it
// is asked about each store. selectors are the parameters that narrow a query.
func (c Config) AuthorizeCopy(r *http.Request, stores, selectors []string) error {
	if c.Authorize == nil {
		return nil
	}
	for _, name := range stores {
		query := asQuery(r, name, selectors)
		if err := c.Authorize(query); err != nil {
			return fmt.Errorf("a copy needs access to every store of its task, and HTTP.Authorize refuses %s: %w; "+
				"let HTTP.Transport add the credentials", query.URL.Path, err)
		}
	}
	return nil
}

// asQuery returns the request that the caller of r would send for a whole store. It keeps the other
// parameters, which may have credentials.
func asQuery(r *http.Request, store string, selectors []string) *http.Request {
	query := r.Clone(r.Context())
	query.Method, query.Pattern = http.MethodGet, "/stores/"
	query.URL.Path, query.URL.RawPath = "/stores/"+store, ""
	parameters := r.URL.Query()
	for _, name := range selectors { // else who may read only one key would pass with ?key=
		parameters.Del(name)
	}
	query.URL.RawQuery, query.Form = parameters.Encode(), nil
	query.RequestURI = query.URL.RequestURI()
	// http.StripPrefix leaves its prefix in RequestURI.
	if prefix, ok := strings.CutSuffix(r.RequestURI, r.URL.RequestURI()); ok {
		query.RequestURI = prefix + query.RequestURI
	}
	return query
}
