package broker_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/integration/kafka"
)

// Only a real broker says in a dry run what a topic would inherit.
func TestNewChangelogHasSmallSegments(t *testing.T) {
	c := kafka.Shared(t)
	adm, name := kadm.NewClient(c.Client(t)), c.Name(t)+"-changelog"
	if _, err := changelog.Ensure(t.Context(), adm, []changelog.Spec{{Name: name, Partitions: 1}}); err != nil {
		t.Fatal(err)
	}
	described, err := adm.DescribeTopicConfigs(t.Context(), name)
	isSmall := func(c kadm.Config) bool { return c.Key == "segment.bytes" && c.MaybeValue() == "104857600" }
	if err != nil || !slices.ContainsFunc(described[0].Configs, isSmall) {
		t.Errorf("segment.bytes is not 100 MiB: %v", err)
	}
}
