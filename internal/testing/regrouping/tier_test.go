//go:build scenarios

package regrouping_test

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // turns on the checks of invariants
