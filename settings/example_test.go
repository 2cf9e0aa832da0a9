package settings_test

import (
	"fmt"
	"log"
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/settings"
)

func ExampleLoad() {
	os.Setenv("KOLK_BROKERS", "kafka-1:9092, kafka-2:9092")
	defer os.Unsetenv("KOLK_BROKERS")

	config, _, err := settings.Load(kolk.Config{Application: "shop", Brokers: []string{"localhost:9092"}})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(config.Application, config.Brokers)
	// Output: shop [kafka-1:9092 kafka-2:9092]
}
