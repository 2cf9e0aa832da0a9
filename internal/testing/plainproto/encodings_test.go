//go:build scenarios

package plainproto

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/commandtest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// prices is an input whose keys are decimals. The legacy encoding reads 123.45 as "09", its bytes.
// With LegacyEncoding, an application stores what release 0.7.0 did by default.
type prices struct {
	*apptest.World
	reg            *registry.Registry
	registerSchema func()
}

type price struct {
	Amount string `avro:"amount"`
}

func withPrices(t *testing.T, body func(prices)) {
	beforeFirstPrice(t, func(p prices) {
		p.registerSchema()
		body(p)
	})
}

func beforeFirstPrice(t *testing.T, body func(prices)) {
	apptest.Run(t, map[string]int32{"prices": 1, "names": 1, "out": 1}, func(w *apptest.World) {
		reg, fake := registrytest.New()
		body(prices{w, reg, func() {
			fake.SeedSchema("prices-key", 1, 1, sr.Schema{Schema: `{"type":"record","name":"price","fields":[` +
				`{"name":"amount","type":{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}}]}`})
		}})
	})
}

func (p prices) amounts(b *topology.Builder, opts ...registry.Option) topology.Stream[string, string] {
	return b.Stream(topology.NewTopic("prices", avro.For[price](p.reg, opts...), serde.String())).
		SelectKey(func(key price, _ string) string { return key.Amount })
}

func countKeys(s topology.Stream[string, string]) {
	s.GroupByKey().Count("counts", store.FiniteKeys(10)).
		To(topology.NewTopic("out", serde.String(), serde.Int64()))
}

func (p prices) counting(opts ...registry.Option) *topology.Builder {
	b := topology.NewUnordered()
	countKeys(p.amounts(b, opts...))
	return b
}

func (p prices) countingMatches(opts ...registry.Option) *topology.Builder {
	b := topology.NewUnordered()
	like := topology.NewTopic("all-prices", avro.For[price](p.reg, opts...), serde.String())
	countKeys(b.StreamMatching(like, "pri.*", 1).SelectKey(func(key price, _ string) string { return key.Amount }))
	return b
}

// runOnce runs an application until it has processed one more record.
func (p prices) runOnce(b *topology.Builder) {
	p.T.Helper()
	app := p.Start(b, p.Config("app")).Ready()
	p.sendPrice()
	p.OK(app.Stop())
}

// sendPrice returns when the record has its result.
func (p prices) sendPrice() {
	p.T.Helper()
	before := len(p.Read("out"))
	p.SendAtOnce(&kgo.Record{Topic: "prices", Key: []byte("\x00\x00\x00\x00\x01\x0409"), Value: []byte("x")})
	if !p.Until(time.Minute, func() bool { return len(p.Read("out")) > before }) {
		p.T.Fatal("no result has come")
	}
}

func TestNewApplicationReadsKeysRightAndStartsAgain(t *testing.T) {
	withPrices(t, func(p prices) {
		p.runOnce(p.counting())
		p.runOnce(p.counting())
		p.Same("counts", p.Counts("out"), map[string]int64{"123.45": 2})
	})
}

func TestApplicationThatIsOlderThanTheSchemaOfItsKeysStartsAgain(t *testing.T) {
	beforeFirstPrice(t, func(p prices) {
		app := p.Start(p.counting(), p.Config("app")).Ready()
		p.registerSchema()
		p.sendPrice()
		p.OK(app.Stop())

		p.runOnce(p.counting())
		p.Same("counts", p.Counts("out"), map[string]int64{"123.45": 2})
	})
}

func TestDefaultEncodingNeedNotBeChosen(t *testing.T) {
	withPrices(t, func(p prices) {
		p.runOnce(p.counting(registry.ConfluentEncoding()))
		p.runOnce(p.counting())
		p.Same("counts", p.Counts("out"), map[string]int64{"123.45": 2})
	})
}

// Release 0.7.0 refuses a field with an even tag that it does not know.
func TestRollbackIsRefusedUntilTheEncodingIsChosen(t *testing.T) {
	withPrices(t, func(p prices) {
		hasField := func() bool {
			offsets, err := p.Admin.FetchOffsets(p.T.Context(), "app")
			p.OK(err)
			o, _ := offsets.Lookup("prices", 0)
			raw, err := base64.StdEncoding.DecodeString(exactlyonce.SplitMetadata(o.Metadata))
			p.OK(err)
			return bytes.Contains(raw, []byte{20, 1, 1})
		}
		p.runOnce(p.counting())
		if !hasField() {
			p.T.Error("0.7.0 would open the offset, and move the keys")
		}
		p.runOnce(p.counting(registry.ConfluentEncoding()))
		if hasField() {
			p.T.Error("0.7.0 would refuse the offset, although it has the same keys")
		}
	})
}

func TestStartThatWouldMoveStoredKeysIsRefused(t *testing.T) {
	t.Run("topic", func(t *testing.T) { checkRefusal(t, prices.counting) })
	t.Run("pattern", func(t *testing.T) { checkRefusal(t, prices.countingMatches) })
}

func checkRefusal(t *testing.T, counting func(prices, ...registry.Option) *topology.Builder) {
	withPrices(t, func(p prices) {
		p.runOnce(counting(p, registry.LegacyEncoding()))

		const step = "give their serde registry.LegacyEncoding"
		err := p.Start(counting(p), p.Config("app")).Failed()
		if !errors.Is(err, kolk.ErrIncompatible) || strings.Count(err.Error(), step) != 1 {
			p.T.Errorf("the start has ended with %v", err)
		}
		config := p.Config("app")
		config.Kafka = []kgo.Opt{kgo.Dialer(p.Net.DialContext)}
		e := &verbs.Env{Service: verbs.Service{Config: config,
			Topology: func(*registry.Registry) (*topology.Topology, error) { return counting(p).Build() }}}
		commandtest.Words(p.T, commandtest.Run(p.T, e, 3, "plan")).Says("keys of topic prices", step)

		p.runOnce(counting(p, registry.LegacyEncoding()))
		p.Same("counts", p.Counts("out"), map[string]int64{"09": 2})
	})
}

func TestApplicationThatHasStoredNoSuchKeyStarts(t *testing.T) {
	t.Run("without stores", func(t *testing.T) {
		withPrices(t, func(p prices) {
			for _, opts := range [][]registry.Option{{registry.LegacyEncoding()}, nil} {
				b := topology.NewUnordered()
				p.amounts(b, opts...).To(topology.NewTopic("out", serde.String(), serde.String()))
				p.runOnce(b)
			}
			if got := p.Read("out"); string(got[len(got)-1].Key) != "123.45" {
				p.T.Errorf("the last key is %q", got[len(got)-1].Key)
			}
		})
	})
	t.Run("with a new input", func(t *testing.T) {
		withPrices(t, func(p prices) {
			countNames := func(b *topology.Builder) *topology.Builder {
				b.Stream(topology.NewTopic("names", serde.String(), serde.String())).GroupByKey().
					Count("names", store.FiniteKeys(10))
				return b
			}
			app := p.Start(countNames(topology.NewUnordered()), p.Config("app")).Ready()
			p.Send("names", "a=x")
			p.Settled("app", "names")
			p.OK(app.Stop())

			p.runOnce(countNames(p.counting()))
			p.Same("counts", p.Counts("out"), map[string]int64{"123.45": 1})
		})
	})
}
