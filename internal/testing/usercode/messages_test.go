//go:build scenarios

package usercode

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func buildWithJSONStore[A any]() error {
	b := topology.New()
	b.Stream(left).GroupByKey().Aggregate("a", serde.JSON[A](), few, func(_ string, _ doc, a A) A { return a })
	_, err := b.Build()
	return err
}

func TestProtobufMessageIsStoredAsJSONOnlyIfThatKeepsItsData(t *testing.T) {
	if err := buildWithJSONStore[*durationpb.Duration](); err != nil {
		t.Error(err)
	}
	err := buildWithJSONStore[*descriptorpb.FileOptions]()
	if err == nil || !strings.Contains(err.Error(), "field extensionFields") {
		t.Errorf("got %v", err)
	}
}
