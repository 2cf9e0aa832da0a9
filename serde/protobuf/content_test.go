package protobuf_test

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/kolkstreams/kolk/internal/codec/deep"
)

// Table.SkipUnchanged compares a message that was used with one that is new.
func TestEncodingDoesNotChangeTheContentOfAMessage(t *testing.T) {
	var content deep.Content
	read := func(m *wrapperspb.StringValue) []byte {
		b, isData := content.Reader(&m)()
		if !isData {
			t.Fatal("a message is not data")
		}
		return b
	}
	encoded := wrapperspb.String("a")
	if _, err := proto.Marshal(encoded); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(read(encoded), read(wrapperspb.String("a"))) {
		t.Error("equal messages differ")
	}
	if bytes.Equal(read(encoded), read(wrapperspb.String("b"))) {
		t.Error("different messages are equal")
	}
}
