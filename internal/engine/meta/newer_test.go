package meta_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func TestMetaWithAppendedFields(t *testing.T) {
	known, err := base64.StdEncoding.DecodeString(someMeta.Encode())
	if err != nil {
		t.Fatal(err)
	}
	known = bytes.TrimRight(known, "\x00")
	for appended, want := range map[string]error{
		"\x07\x03abc": nil, "\x03\x03abc": nil, "\x03\x00\x05\x01\x02\x00\x00": nil,
		"\x04\x00": meta.ErrNewer, "\x03\x01a\x06\x01b": meta.ErrNewer,
		"\x03\x09abc": meta.ErrMeta, "\x04": meta.ErrMeta, "\x01\x03abc": meta.ErrMeta, "\x02\x00": meta.ErrMeta,
	} {
		got, err := meta.DecodeMeta(base64.StdEncoding.EncodeToString(append(known, appended...)))
		if !errors.Is(err, want) || err == nil && !cmp.Equal(got, someMeta) {
			t.Errorf("%q: got %+v, %v; want the error %v", appended, got, err, want)
		}
	}
}

func TestCheckpointDataOfANewerKolk(t *testing.T) {
	if got, err := meta.DecodeCheckpoint([]byte(`{"format":2,"more":[1],"at":5}`)); err != nil || got.At != 5 {
		t.Errorf("an unknown member: %+v, %v", got, err)
	}
	if _, err := meta.DecodeCheckpoint([]byte(`{"format":3,"stores":[]}`)); !errors.Is(err, meta.ErrNewer) {
		t.Errorf("another format: %v", err)
	}
}
