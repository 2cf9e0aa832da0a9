//go:build scenarios

package cluster

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCompressionHasSmallBlocksUnlessACodecIsChosen(t *testing.T) {
	var c Cluster
	batches := c.Batches()
	client, err := kgo.NewClient(c.Compression(batches)...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	compressor := client.OptValue(kgo.WithCompressor).(kgo.Compressor)
	for _, want := range []byte{4, 7} { // codes of 64 KiB and 4 MiB
		for _, size := range []int{100, 500_000} {
			batch := bytes.Repeat([]byte("a"), size)
			packed, codec := compressor.Compress(new(bytes.Buffer), batch)
			unpacked, err := kgo.DefaultDecompressor().Decompress(packed, codec)
			if block := packed[5] >> 4; err != nil || !bytes.Equal(unpacked, batch) || block != want {
				t.Errorf("%d bytes: %d are read, with block code %d: %v", size, len(unpacked), block, err)
			}
		}
		batches.AdmitAll()
	}
	c.Kafka = []kgo.Opt{kgo.ProducerBatchCompression(kgo.ZstdCompression())}
	if len(c.Compression(batches)) > 0 {
		t.Error("the program's codec is overridden")
	}
}
