package exactlyonce

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"strings"
)

// Every transaction appends a stamp to the metadata of its offsets: a mark and a number that only
// this transaction has. The stamp shows whether a transaction was committed if the answer to EndTxn
// is lost. Offsets alone do not show this if only a timer wrote records, because then no offset
// moved. They also do not if a new owner has committed a later offset.
//
// Kafka Streams decodes all metadata as base64. Mark and number have 16 characters together, all of
// them from the base64 alphabet. So metadata that is valid base64 without padding stays valid with
// a stamp.
const (
	stampMark = "/kolk"
	stampSize = 11 // 64 bits in base 64

	// MetadataOverhead is the number of bytes that a transaction adds to an offset's metadata.
	MetadataOverhead = len(stampMark) + stampSize
)

// SplitMetadata returns the metadata of an offset without the transaction's stamp. Metadata without
// a stamp is returned unchanged. StableOffsets does this already; use SplitMetadata for offsets
// that were fetched in another way.
func SplitMetadata(metadata string) string {
	if n := len(metadata) - MetadataOverhead; n >= 0 && strings.HasPrefix(metadata[n:], stampMark) {
		if _, err := base64.RawStdEncoding.DecodeString(metadata[n+len(stampMark):]); err == nil {
			return metadata[:n]
		}
	}
	if n := len(metadata) - 1 - stampSize; n >= 0 && metadata[n] == '~' { // the stamp of release 098006a
		if _, err := base64.RawURLEncoding.Strict().DecodeString(metadata[n+1:]); err == nil {
			return metadata[:n]
		}
	}
	return metadata
}

// amendOffsets calls Config.Amend, unless the offsets are being sent again.
func (d *Driver) amendOffsets() {
	if d.cfg.Amend != nil && !d.amended {
		d.offsets, d.amended = d.cfg.Amend(d.offsets), true
	}
}

// stampOffsets appends a new stamp to all offsets of this cycle. If the offsets are sent again,
// they keep their stamp.
func (d *Driver) stampOffsets() {
	if d.stamped {
		return
	}
	d.stamped = true
	d.stamp++
	suffix := stampMark + base64.RawStdEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, d.stamp))
	for i := range d.offsets {
		d.offsets[i].Metadata += suffix
	}
}

// isCommitted reports whether the transaction with the offsets of this cycle was committed. One
// partition with its offset and stamp proves the commit, because a transaction commits all offsets
// or none. If no partition has them, Config.WasCommitted decides. isCommitted returns an error if
// some partitions did not answer.
func (d *Driver) isCommitted(ctx context.Context) (bool, error) {
	want := make(map[TopicPartition]*Offset, len(d.offsets))
	parts := make([]TopicPartition, 0, len(d.offsets))
	for i := range d.offsets {
		tp := TopicPartition{d.offsets[i].Topic, d.offsets[i].Partition}
		if d.mayVanish(tp.Topic) {
			continue
		}
		want[tp] = &d.offsets[i]
		parts = append(parts, tp)
	}
	got, _, err := fetchOffsets(ctx, d.cl, d.cfg.Group, parts, d.topicID, true)
	for tp, c := range got {
		if o := want[tp]; o != nil && c.Offset == o.Next && c.Metadata == o.Metadata {
			return true, nil
		}
	}
	if err == nil && d.cfg.WasCommitted != nil {
		return d.cfg.WasCommitted(ctx), ctx.Err()
	}
	return false, err
}
