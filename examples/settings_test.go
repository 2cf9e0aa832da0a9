package examples

import (
	"log"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/settings"
)

// docs/settings.md shows this.
var _ = func() {
	config, reg, err := settings.Load(kolk.Config{Application: "shop", StateDir: "state"})
	if err != nil {
		log.Fatal(err)
	}
	_, _ = config, reg
}
