package debezium_test

import (
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/debezium"
)

// The topic decodes Debezium's events into your struct. In a topology, pass it to Rows or Changes.
func ExampleJSON() {
	type Customer struct{ Country string }
	customers := debezium.JSON[int64, Customer]("shop.public.customers")

	id, change, err := customers.Decode(&kgo.Record{Key: []byte(`{"id": 7}`),
		Value: []byte(`{"op": "u", "before": {"country": "NL"}, "after": {"country": "BE"}, "source": {"ts_ms": 1}}`)})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(id, "moved from", change.Before.Country, "to", change.After.Country)
	// Output: 7 moved from NL to BE
}
