//go:build scenarios

package bothreleases

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // turns on the checks of invariants
