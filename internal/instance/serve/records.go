package serve

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// The values of Config.ShowRecords.
const showAuto, showAlways, showNever = "auto", "always", "never"

// AuthorizeRecords returns an error unless a request that has passed Authorize may also read the
// records of topics. Those have all that the stores have, but an Authorize that protects stores by
// path does not know their route. So it is asked whether the same caller may read each store.
// selectors are the parameters that narrow a query.
func (c Config) AuthorizeRecords(r *http.Request, stores, selectors []string) error {
	if c.ShowRecords == showNever {
		return errors.New("the view of records is off; to turn it on, set HTTP.ShowRecords or " +
			"KOLK_HTTP_SHOW_RECORDS to auto")
	}
	if c.ShowRecords == showAlways || c.Authorize == nil {
		return nil
	}
	if len(stores) == 0 {
		stores = []string{""} // a rule for all of /stores/ still says that the data is closed
	}
	queries := []*http.Request{asQuery(r, "/stores", "", selectors)}
	for _, name := range stores {
		queries = append(queries, asQuery(r, "/stores/", name, selectors))
	}
	for _, query := range queries {
		if err := c.Authorize(query); err != nil {
			return fmt.Errorf("records need access to every store, and HTTP.Authorize refuses %s: %w; to show them "+
				"anyway, set HTTP.ShowRecords or KOLK_HTTP_SHOW_RECORDS to always", query.URL.Path, err)
		}
	}
	return nil
}

// asQuery returns the request that the caller of r would send for a whole store. It keeps the other
// parameters, which may have credentials.
func asQuery(r *http.Request, pattern, store string, selectors []string) *http.Request {
	query := r.Clone(r.Context())
	query.Method, query.Pattern = http.MethodGet, pattern
	query.URL.Path, query.URL.RawPath = pattern+store, ""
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
