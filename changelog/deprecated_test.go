package changelog

import "testing"

func TestDeprecatedTopicNames(t *testing.T) {
	for want, got := range map[string]string{
		"shop-totals-changelog":      Changelog("shop", "totals", 0),
		"shop-totals-v2-changelog":   Changelog("shop", "totals", 2),
		"shop-by-key-repartition":    Repartition("shop", "by-key", 0),
		"shop-by-key-v3-repartition": Repartition("shop", "by-key-repartition", 3),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
