package badgerstore

import (
	"testing"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfEveryReleaseHold(t *testing.T) {
	var list defaults.List
	list.AddFields("Config", Config{}.withDefaults())
	list.Check(t)
}
