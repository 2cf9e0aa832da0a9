//go:build scenarios

package operator

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // fixes the seed of property tests
