package protobuf

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/typepb"

	"github.com/kolkstreams/kolk/serde/registry"
)

// A schema may import the same file directly and through another file.
func TestFindWithReferences(t *testing.T) {
	base := registry.Reference{Name: "base.proto", Schema: registry.Schema{
		Text: `syntax = "proto3"; package b; message Base { int32 a = 1; }`,
	}}
	other := registry.Reference{Name: "other.proto", Schema: registry.Schema{
		Text:       `syntax = "proto3"; package o; import "base.proto"; message Other { b.Base base = 1; }`,
		References: []registry.Reference{base},
	}}
	s := registry.Schema{
		Text: `syntax = "proto3"; package p; import "base.proto"; import "other.proto"; ` +
			`message M { b.Base base = 1; o.Other other = 2; }`,
		References: []registry.Reference{base, other},
	}
	m, err := find(s, "p.M")
	if err != nil {
		t.Fatal(err)
	}
	got := m.Fields().ByName("other").Message().Fields().ByName("base").Message()
	if got != m.Fields().ByName("base").Message() || got.Fields().Len() != 1 {
		t.Errorf("the imported message is %v", got)
	}
	if _, err := find(s, "p.N"); err == nil || !strings.Contains(err.Error(), "no message p.N") {
		t.Errorf("a message that is not there: %v", err)
	}
	s.References = nil
	if _, err := find(s, "p.M"); err != nil {
		t.Errorf("files that only the registry has: %v", err)
	}
}

// The printed schema must describe the same message when it is parsed again.
func TestSchemaOf(t *testing.T) {
	s, err := schemaOf(typepb.File_google_protobuf_type_proto)
	if err != nil || len(s.References) > 0 {
		t.Fatalf("%+v, %v", s, err)
	}
	own := (*typepb.Field)(nil).ProtoReflect().Descriptor()
	m, err := find(s, own.FullName())
	if err != nil {
		t.Fatal(err)
	}
	if !sameBytes(m, own) || holds(m, own) != nil {
		t.Errorf("%v became %v", own, m)
	}
	if got := place(m, true); !slices.Equal(got, []int{1}) {
		t.Errorf("the place of the second message is %v", got)
	}
}
