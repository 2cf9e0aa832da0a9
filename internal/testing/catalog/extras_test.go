//go:build scenarios

package catalog

import "testing"

func TestOnlyTopicsConnectedWithItsStoresMayRaiseARename(t *testing.T) {
	c := example("Builder.Stream Builder.Table Stream.JoinTable Builder.Stream Builder.Stream Stream.Repartition", "")
	extras := []Extra{{CountByKey, "extra0", "n00"}, {CountEvents, "extra1", "n03"}, {CountByKey, "extra2", "n04"}}
	const refusal = `store "extra1": it is new, and store "extra0", which has the same format, is gone`
	for topic, want := range map[string]bool{
		"in-n00": true, "in-n01": true, "in-n03": true, "app-extra1-repartition": true,
		"in-n04": false, "app-n05-repartition": false,
	} {
		if got := c.MayRaiseRename(topic, refusal, extras); got != want {
			t.Errorf("%s: got %v, want %v", topic, got, want)
		}
	}
	if !c.MayRaiseRename("in-n04", `store "extra1": it is new, and store "other" is gone`, extras) {
		t.Error("a topic is ruled out, although the inputs of a store are not known")
	}
}
