package query

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// ignoredHeader names the parameters of a request that had no effect.
const ignoredHeader = "Kolk-Ignored"

// Selectors returns the parameters that choose among the entries of any form of store.
func Selectors() []string {
	return []string{"key", "from", "to", "prefix", "at", "element", "limit", "cursor"}
}

// parametersOf returns the parameters that a form of store takes.
func parametersOf(form state.Form) []string {
	switch form {
	case state.ByWindow, state.BySession:
		return []string{"key", "from", "to", "limit"}
	case state.ByVersion:
		return []string{"key", "at", "limit"}
	case state.ByElement:
		return []string{"key", "element", "limit", "cursor"}
	}
	return []string{"key", "from", "to", "prefix", "limit", "cursor"}
}

// checkParameters refuses parameters that were meant to select entries, but would not: misspelt
// ones, and those of other kinds of stores. It returns the names of all other unknown parameters.
// They pass, because they may be for a proxy or for Authorize.
func checkParameters(q url.Values, form state.Form) (ignored []string, err error) {
	known := append(parametersOf(form), maxStaleParameter, tokenParameter)
	selectors := []string{"key", "from", "to", "prefix", "at", "cursor"}
	if slices.Contains(known, "element") {
		selectors = append(selectors, "element")
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if slices.Contains(known, name) {
			continue
		}
		isMeant := func(selector string) bool { return letters(name) == letters(selector) }
		if slices.ContainsFunc(selectors, isMeant) || isMisnamedToken(strings.ToLower(name), q.Get(name)) {
			return nil, fmt.Errorf("%w: there is no parameter %q; this store takes %s", state.ErrQuestion, name,
				strings.Join(known, ", "))
		}
		ignored = append(ignored, url.QueryEscape(name))
	}
	return ignored, nil
}

// isMisnamedToken goes by the value too, since such a name may be for Authorize.
func isMisnamedToken(name, value string) bool {
	marks, _ := token.Parse(value)
	return len(marks) > 0 && (strings.Contains(name, "token") || strings.Contains(name, "after"))
}

// letters returns the same text for a word in any case, in the plural, or with swapped letters.
func letters(word string) string {
	b := []byte(strings.TrimSuffix(strings.ToLower(word), "s"))
	slices.Sort(b)
	return string(b)
}
