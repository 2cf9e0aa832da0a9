//go:build scenarios

package query

import (
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
)

// With a parameter that Selectors lacks, who may read a part of a store could get all records.
func TestSelectorsHaveTheParametersOfEveryForm(t *testing.T) {
	for form := range 256 {
		for _, name := range parametersOf(state.Form(form)) {
			if !slices.Contains(Selectors(), name) {
				t.Fatalf("Selectors lacks %q of form %d", name, form)
			}
		}
	}
}
