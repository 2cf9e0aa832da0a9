//go:build scenarios

package recording

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/tier"
)

func TestMain(m *testing.M) { tier.Main(m) }
