package cluster

import (
	"bytes"
	"sync"

	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Compression returns the options for a producer that writes lz4 unless the program has chosen a
// codec. It uses blocks of 64 KiB, as Java does. With the client's own of 4 MiB, each goroutine
// that writes or reads a batch holds buffers of that size.
func (c *Cluster) Compression(b *Batches) []kgo.Opt {
	if hasOption(c.Kafka, "ProducerBatchCompression", "WithCompressor", "StreamingCompression") {
		return nil
	}
	return []kgo.Opt{kgo.WithCompressor(lz4Compressor{b})}
}

type lz4Compressor struct{ batches *Batches }

var smallBlocks, largeBlocks = lz4Writers(lz4.Block64Kb), lz4Writers(lz4.Block4Mb)

func lz4Writers(size lz4.BlockSize) *sync.Pool {
	return &sync.Pool{New: func() any {
		w := lz4.NewWriter(nil)
		_ = w.Apply(lz4.BlockSizeOption(size), lz4.ChecksumOption(false)) // the batch has a checksum
		return w
	}}
}

// Compress implements kgo.Compressor.
func (c lz4Compressor) Compress(
	dst *bytes.Buffer, src []byte, _ ...kgo.CompressFlag,
) ([]byte, kgo.CompressionCodecType) {
	writers := smallBlocks
	// A record may fit into its topic only when compressed, and large blocks compress better.
	if c.batches.hasAdmitted.Load() {
		writers = largeBlocks
	}
	w := writers.Get().(*lz4.Writer)
	defer writers.Put(w)
	w.Reset(dst)
	_, err := w.Write(src)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil, kgo.CodecError
	}
	return dst.Bytes(), kgo.CodecLz4
}
