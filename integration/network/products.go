package network

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/maven"
)

// Kafka Streams with other settings.
const (
	Streams1s   = "streams-1s"   // commits every second, and has batches of 256 KiB
	Streams10ms = "streams-10ms" // commits every 10 ms
)

// Kolk30ms is kolk with one worker, which commits every 30 ms.
const Kolk30ms = "kolk-30ms"

// Products lists the products that Options can name.
var Products = []string{bench.Kolk, bench.KolkUnordered, Kolk30ms, bench.Streams, Streams1s, Streams10ms,
	bench.StreamsVersioned}

func isKolk(product string) bool {
	return slices.Contains([]string{bench.Kolk, bench.Base, bench.KolkUnordered, Kolk30ms}, product)
}

// takesPart reports whether a product runs a case.
func takesPart(product, name string) bool {
	switch product {
	case Streams1s:
		return name == Count || name == Windows
	case Streams10ms:
		return slices.Contains([]string{Call0, Call3, Live, Hop, HopWindow, Join}, name)
	case bench.StreamsVersioned:
		return name == TimedJoin
	case bench.KolkUnordered:
		return slices.Contains([]string{Count, Windows, Live, Hop, HopWindow, Join}, name)
	case bench.Base: // releases up to 0.7.0 cannot build it
		return name != TimedJoin
	case Kolk30ms:
		return name == Live || name == HopWindow
	}
	return true
}

// build compiles the products into dir.
func (o Options) build(ctx context.Context, dir string) (all []bench.Contender, _ error) {
	for _, name := range o.Products {
		program, args := name, []string(nil)
		switch name {
		case Streams1s:
			// A request has one batch for each partition. With the default of 16 KiB and writes of 100 ms,
			// flushing a second's output could outlast the transaction timeout of 10 s.
			program, args = bench.Streams, []string{"--commit-ms", "1000", "--batch-bytes", "262144"}
		case Streams10ms:
			program, args = bench.Streams, []string{"--commit-ms", "10"}
		case Kolk30ms: // its settings come with each run
			program = bench.Kolk
		}
		built, err := bench.Build(ctx, dir, []string{program}, nil)
		if err != nil {
			return nil, err
		}
		built[0].Name = name
		all = append(all, built[0].With(nil, args...))
	}
	if o.Base == "" {
		return all, nil
	}
	if filepath.IsAbs(o.Base) {
		_, missing := exec.LookPath(o.Base)
		given, err := bench.Build(ctx, dir, nil, []string{bench.Base + "=" + o.Base})
		return append(all, given...), errors.Join(missing, err)
	}
	base, err := buildBase(ctx, o.Base)
	return append(all, base), err
}

// buildBase compiles the contender of a commit. It always uses the same directory,
// because Go's build cache misses for any other. So only one session at a time can have a base.
func buildBase(ctx context.Context, commit string) (bench.Contender, error) {
	cache, err := maven.CacheDir()
	if err != nil {
		return bench.Contender{}, err
	}
	dir := filepath.Join(cache, "network-base")
	err = errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755))
	if err != nil {
		return bench.Contender{}, err
	}
	return bench.BuildBase(ctx, ".", commit, dir)
}
