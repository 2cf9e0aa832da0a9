//go:build scenarios

package recompute_test

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // turns on the checks of the engine
