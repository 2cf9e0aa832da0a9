package setup

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/topology"
)

const (
	policies = "stop, skip or dead-letter:TOPIC"
	codecs   = "none, gzip, snappy, lz4 or zstd"
)

// field returns the setting for a field of kolk.Config.
func field(path, names, help string) Setting {
	s := row(names, help)
	s.Field = path
	s.apply = func(c *kolk.Config, v value) error {
		f := reflect.ValueOf(c).Elem()
		for name := range strings.SplitSeq(path, ".") {
			f = f.FieldByName(name)
		}
		return v.parse(f.Addr().Interface())
	}
	return s
}

// option returns the setting for an option of the Kafka clients.
func option[T any, O kgo.Opt](of func(T) O, names, help string) Setting {
	s := row(names, help)
	s.apply = func(c *kolk.Config, v value) error {
		var x T
		err := v.parse(&x)
		c.Kafka = append(c.Kafka, of(x))
		return err
	}
	return s
}

func (v value) parse(into any) error {
	switch p := into.(type) {
	case *string:
		*p = v.text
	case *[]string:
		*p = list(v.text)
	case *time.Duration:
		return v.duration(p)
	case *int64:
		n, err := humanize.ParseBytes(v.text)
		if err != nil || n > math.MaxInt64 || strings.Contains(v.text, ",") { // 1,5GB would be 15GB
			return errors.New("must be a size such as 512MiB or 1.5GB")
		}
		*p = int64(n)
	case *bool:
		return pick(p, v, "true or false", map[string]bool{
			"true": true, "yes": true, "on": true, "1": true, "false": false, "no": false, "off": false, "0": false,
		})
	case *kolk.Guarantee:
		return pick(p, v, "exactly_once or at_least_once", map[string]kolk.Guarantee{
			"exactlyonce": kolk.ExactlyOnce, "exactlyoncev2": kolk.ExactlyOnce, "atleastonce": kolk.AtLeastOnce,
		})
	case *kgo.CompressionCodec:
		return pick(p, v, codecs, map[string]kgo.CompressionCodec{
			"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
			"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
		})
	case *topology.Policy:
		kind, topic, _ := strings.Cut(v.text, ":")
		if topic = strings.TrimSpace(topic); word(kind) != "deadletter" || changelog.ValidName(topic) != nil {
			return pick(p, v, policies, map[string]topology.Policy{"stop": topology.Stop, "skip": topology.Skip})
		}
		*p = topology.DeadLetter(topic)
	default:
		if v.name == "replication.factor" && v.text == "-1" { // in Kafka Streams, this leaves the choice open too
			v.text = "0"
		}
		f := reflect.ValueOf(into).Elem()
		bits := min(f.Type().Bits(), 32) - 1
		n, err := strconv.ParseUint(v.text, 10, bits)
		if err != nil {
			return fmt.Errorf("must be a whole number from 0 to %d", uint64(1)<<bits-1)
		}
		f.SetInt(int64(n))
	}
	return nil
}

func (v value) duration(d *time.Duration) (err error) {
	text, form := strings.ReplaceAll(v.text, " ", ""), "a time with its unit, such as 100ms, 30s or 1h"
	if strings.HasSuffix(v.name, ".ms") {
		form = "a whole number of milliseconds"
		if _, err := strconv.Atoi(text); err == nil {
			text += "ms"
		}
	}
	switch {
	case v.text == "-1" && strings.HasPrefix(v.name, "max.") && strings.Contains(v.name, "idle"):
		*d = -1
	case v.text == "0" && v.name == "commit.interval.ms": // as often as possible, and not the default
		*d = time.Millisecond
	default:
		if *d, err = time.ParseDuration(text); err != nil || *d < 0 {
			return errors.New("must be " + form)
		}
	}
	return nil
}

func word(text string) string { return strings.ReplaceAll(normal(text), ".", "") }

func pick[T any](into *T, v value, choices string, words map[string]T) error {
	x, ok := words[word(v.text)]
	if !ok {
		return errors.New("must be " + choices)
	}
	*into = x
	return nil
}
