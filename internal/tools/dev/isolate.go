package dev

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

// Isolate keeps the whole process away from schema registries and the databases of sinks, until
// undo. A registry in memory replaces all others. It begins with the given files, by subject.
func Isolate(schemas map[string]string) (_ *registry.Registry, undo func(), err error) {
	reg, fake := registrytest.New()
	for _, subject := range slices.Sorted(maps.Keys(schemas)) {
		s, err := readSchema(schemas[subject])
		if err == nil {
			_, _, err = fake.RegisterSchema(subject, s)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("schema of subject %s: %w", subject, err)
		}
	}
	usertopic.StandIn.Store(new(any(reg)))
	host.IsDev.Store(true)
	return reg, func() {
		usertopic.StandIn.Store(nil)
		host.IsDev.Store(false)
	}, nil
}

func readSchema(path string) (s sr.Schema, err error) {
	types := map[string]sr.SchemaType{".avsc": sr.TypeAvro, ".proto": sr.TypeProtobuf, ".json": sr.TypeJSON}
	kind, ok := types[filepath.Ext(path)]
	if !ok {
		return s, fmt.Errorf("the name %q does not tell the format: end it in .avsc, .proto or .json", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return s, err
	}
	defer f.Close()
	content, err := io.ReadAll(text.UTF8(f))
	return sr.Schema{Schema: string(content), Type: kind}, err
}
