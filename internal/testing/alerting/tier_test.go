//go:build scenarios

package alerting

import _ "github.com/kolkstreams/kolk/internal/testing/tier" // turns on the checks of invariants
