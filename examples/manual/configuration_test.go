package manual

import "github.com/kolkstreams/kolk"

var _ = func() kolk.Config {
	config := kolk.Config{Application: "shop", Brokers: []string{"localhost:9092"}, StateDir: "state"}
	return config
}
