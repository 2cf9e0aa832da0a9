//go:build scenarios

package rows

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // fixes the seed of property tests
