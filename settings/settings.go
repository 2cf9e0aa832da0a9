// Package settings fills a kolk.Config, and sets up the schema registry, from the environment and
// from a client.properties of Java or librdkafka, with TLS and SASL. docs/settings.md lists the
// settings.
package settings

import (
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/tools/setup"
	"github.com/kolkstreams/kolk/serde/registry"
)

// Load returns defaults with the settings of these places applied. The later one wins:
//
//  1. the files, in their order; an empty name is skipped
//  2. the file that the variable KOLK_PROPERTIES names
//  3. variables such as KOLK_BROKERS, or KOLK_SASL_PASSWORD for the property sasl.password
//
// The registry is nil unless schema.registry.url is set. Load reads files, and sends no request.
//
// An unknown security setting is an error. For other settings that have no effect, defaults.Logger
// gets a warning. Errors and warnings name the line or the variable, and never show its value.
func Load(defaults kolk.Config, files ...string) (kolk.Config, *registry.Registry, error) {
	return setup.Load(defaults, setup.Sources{Files: files, Environ: os.Environ()})
}
