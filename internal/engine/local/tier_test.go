//go:build scenarios

package local_test

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // turns on the checks of the engine
