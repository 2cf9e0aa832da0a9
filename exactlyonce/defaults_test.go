package exactlyonce

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/defaults"
)

func TestDefaultsOfEveryReleaseHold(t *testing.T) {
	var list defaults.List
	config := Config{Group: "required", TransactionalID: "required"}
	err := config.validate()
	if err != nil {
		t.Fatal(err)
	}
	list.AddFields("Config", config)

	var stable StableOptions
	stable.setDefaults()
	list.AddFields("StableOptions", stable)

	// A new franz-go could change these too. The client sends no request.
	client, err := kgo.NewClient((&Driver{cfg: config}).options(true)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, option := range map[string]any{
		"ProducerLinger":           kgo.ProducerLinger,
		"ProducerBatchCompression": kgo.ProducerBatchCompression,
		"ProducerBatchMaxBytes":    kgo.ProducerBatchMaxBytes,
		"MaxBufferedBytes":         kgo.MaxBufferedBytes,
	} {
		list.Add("Config.Client, kgo."+name, client.OptValue(option))
	}
	list.Check(t)
}
