//go:build scenarios

package engine_test

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // fixes the seed of property tests
