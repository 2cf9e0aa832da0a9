//go:build scenarios

package cluster

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCompressionHasSmallBlocksUnlessACodecIsChosen(t *testing.T) {
	var c Cluster
	client, err := kgo.NewClient(c.Compression()...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	compressor := client.OptValue(kgo.WithCompressor).(kgo.Compressor)
	for size, want := range map[int]byte{100: 4, 500_000: 4, 2_000_000: 7} { // codes of 64 KiB and 4 MiB
		for range 2 { // the second time with a used writer
			batch := bytes.Repeat([]byte("a"), size)
			packed, codec := compressor.Compress(new(bytes.Buffer), batch)
			unpacked, err := kgo.DefaultDecompressor().Decompress(packed, codec)
			if block := packed[5] >> 4; err != nil || !bytes.Equal(unpacked, batch) || block != want {
				t.Errorf("%d bytes: %d are read, with block code %d: %v", size, len(unpacked), block, err)
			}
		}
	}
	c.Kafka = []kgo.Opt{kgo.ProducerBatchCompression(kgo.ZstdCompression())}
	if len(c.Compression()) > 0 {
		t.Error("the program's codec is overridden")
	}
}
