package meta

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// StoreFormat returns a text with the properties that a store must keep as long as it has state.
// FormatHash packs its fields, and FormatDiff names them. TTL and expected size are not included,
// because they do not change the format of the rows. The declared version is not included either,
// because the store's name has it.
func StoreFormat(d *state.Decl) string {
	key := d.Key
	if d.Placement != "" {
		key = "placed(" + d.Placement + ")" + key
	}
	return fmt.Sprintf("kind=%s key=%s value=%s", d.Kind, key, d.Value)
}

// fields are the names in a StoreFormat. FormatHash packs them in this order, 16 bits each, from
// the top.
var fields = []string{"kind", "key", "value"}

// FormatHash returns a StoreFormat in the upper 48 of 64 bits. Each field has 16 of them. So
// FormatDiff can name a field that has changed even if the text is lost.
func FormatHash(format string) uint64 {
	var out uint64
	for i, name := range fields {
		h := fnv.New32a()
		h.Write([]byte(field(format, name)))
		sum := h.Sum32()
		out |= uint64(uint16(sum^sum>>16)) << (48 - 16*i)
	}
	return out
}

func field(format, name string) string {
	for part := range strings.SplitSeq(format, " ") {
		if value, ok := strings.CutPrefix(part, name+"="); ok {
			return value
		}
	}
	return ""
}

// LogHash returns a hash of a topic's id; it is never 0. With it, a changelog that was deleted and
// created again under the same name is noticed.
func LogHash(topicID [16]byte) uint16 {
	h := fnv.New32a()
	h.Write(topicID[:])
	sum := h.Sum32()
	return uint16(sum^sum>>16) | 1
}

// FormatDiff names the fields in which two hashes differ, with their values if they are known. It
// returns an empty text if the hashes are equal. oldFormat is the StoreFormat of the first hash, or
// empty. If it is empty, FormatDiff tries common values, and those of the StoreFormats in others.
func FormatDiff(oldFormat string, oldHash uint64, newFormat string, others ...string) string {
	newHash := FormatHash(newFormat)
	var out []string
	for i, name := range fields {
		shift := 48 - 16*i
		old := uint16(oldHash >> shift)
		if old == uint16(newHash>>shift) {
			continue
		}
		value := field(oldFormat, name)
		for _, x := range slices.Concat(others, common, otherSizes(newFormat), withoutOffset(newFormat)) {
			if v := field(x, name); value == "" && v != "" && uint16(FormatHash(name+"="+v)>>shift) == old {
				value = v
			}
		}
		if diff := placementDiff(value, oldHash, field(newFormat, name)); name == "key" && diff != "" {
			out = append(out, diff)
			continue
		}
		out = append(out, fmt.Sprintf("%s was %s and is %s", name, cmp.Or(value, "something else"), field(newFormat, name)))
	}
	return strings.Join(out, ", ")
}

// common are fields that many StoreFormats have.
var common = func() (out []string) {
	for _, kind := range []string{"keyvalue", "window", "session", "versioned"} {
		out = append(out, "kind="+kind)
	}
	for _, serde := range []string{"string", "bytes", "json", "int64", "int32", "int16", "float64", "float32", "bool",
		"uuid", "avro"} {
		out = append(out, "key="+serde+" value="+serde)
	}
	return out
}()

// otherSizes returns the key of a window store's format with the usual sizes of windows.
func otherSizes(format string) (out []string) {
	key := field(format, "key")
	at := strings.LastIndexByte(key, ',')
	if field(format, "kind") != "window" || at < 0 {
		return nil
	}
	for text := range strings.FieldsSeq("1s 5s 10s 30s 1m 2m 5m 10m 15m 30m 1h 2h 6h 12h 24h 168h") {
		size, _ := time.ParseDuration(text)
		out = append(out, fmt.Sprintf("key=%s,%v)", key[:at], size))
	}
	return out
}

// withoutOffset returns the key of a window store's format without its offset, if it has one.
func withoutOffset(format string) []string {
	first, rest, _ := strings.Cut(field(format, "key"), ")")
	if !strings.HasPrefix(first, "offset(") {
		return nil
	}
	return []string{"key=" + rest}
}

// shortFormat shortens a FormatHash to 16 bits. The last bit is set, so that only a topic has the
// format 0.
func shortFormat(hash uint64) uint64 {
	if hash>>16 == 0 {
		return hash
	}
	return uint64(uint16(hash>>48^hash>>32^hash>>16) | 1)
}

// SameFormat reports whether two formats are equal. If one of them is in its short form, only the
// short forms are compared.
func SameFormat(a, b uint64) bool {
	return a == b || (a>>16 == 0 || b>>16 == 0) && shortFormat(a) == shortFormat(b)
}
