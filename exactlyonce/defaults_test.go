package exactlyonce

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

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
		"ProducerLinger":        kgo.ProducerLinger,
		"ProducerBatchMaxBytes": kgo.ProducerBatchMaxBytes,
		"MaxBufferedBytes":      kgo.MaxBufferedBytes,
	} {
		list.Add("Config.Client, kgo."+name, client.OptValue(option))
	}
	codecs := client.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	list.Add("Config.Client compresses with lz4", codecs[0] == kgo.Lz4Compression())

	list.Add("Fencer.Timeout", timeoutOfFencer(t))
	list.Check(t)
}

// timeoutOfFencer returns the transaction timeout that a Fencer sends by default.
func timeoutOfFencer(t *testing.T) (timeout time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		b := newBenchOn(t, new(kfake.VirtualNetwork))
		b.k.ControlKey(int16(kmsg.InitProducerID), func(req kmsg.Request) (kmsg.Response, error, bool) {
			timeout = time.Duration(req.(*kmsg.InitProducerIDRequest).TransactionTimeoutMillis) * time.Millisecond
			return nil, nil, false
		})
		_, err := (&Fencer{Client: b.client(), Prefix: "app-"}).FenceID(t.Context(), "app-1")
		if err != nil {
			t.Fatal(err)
		}
	})
	return timeout
}
