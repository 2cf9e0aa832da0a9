//go:build scenarios

package plainproto

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

func failure[V any](values serde.Serde[V]) func([]byte) error {
	return failureIn(topology.NewTopic("in", serde.String(), values))
}

func failureIn[K comparable, V any](topic topology.Topic[K, V]) func([]byte) error {
	return func(value []byte) error {
		_, _, err := topic.Decode(&kgo.Record{Key: []byte("k"), Value: value})
		return err
	}
}

func TestErrorNamesTheFramingOfGlue(t *testing.T) {
	const uuid = "0123456789abcdef"
	reg, _ := registrytest.New()
	serdes := map[string]func([]byte) error{
		"avro.For":          failure(avro.For[payment](reg)),
		"avro.OneOf":        failure(avro.OneOf[either[ignored, payment]](reg, registry.ByRecord())),
		"avro.SingleObject": failure(avro.SingleObject[payment]()),
		"protobuf.For":      failure(protobuf.For[*wrapperspb.Int32Value](reg)),
		"protobuf.Plain":    failure(protobuf.Plain[*wrapperspb.Int32Value]()),
		"jsonschema.For":    failure(jsonschema.For[payment](reg)),
		"serde.JSON":        failure(serde.JSON[payment]()),
		"debezium.JSON":     failureIn(debezium.JSON[string, payment]("in")),
	}
	for value, isGlue := range map[string]bool{
		"\x03\x00" + uuid + "\x02a": true, "\x03\x05" + uuid + "x": true, "\x03\x00" + uuid: true,
		"\x03\x01" + uuid + "\x02a": false, "\x04\x00" + uuid + "\x02a": false, "\x03\x00" + uuid[1:]: false,
	} {
		for name, decode := range serdes {
			if err := decode([]byte(value)); err == nil || strings.Contains(fmt.Sprint(err), "AWS Glue") != isGlue {
				t.Errorf("%s, %q: %v; should name Glue: %t", name, value, err, isGlue)
			}
		}
		if err := serdes["avro.For"]([]byte(value)); !errors.Is(err, registry.ErrNotFramed) {
			t.Errorf("%q: %v is not ErrNotFramed", value, err)
		}
	}
}
