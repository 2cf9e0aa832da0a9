package formats

import (
	"log"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// lineType is a nested message after a map. Its index depends on whether the map's entry counts.
var lineType = func() protoreflect.MessageDescriptor {
	var p descriptorpb.FileDescriptorProto
	const text = "label: LABEL_OPTIONAL type: TYPE_STRING"
	if err := prototext.Unmarshal([]byte(`name: "order.proto" package: "shop" syntax: "proto3" message_type {
		name: "Order"
		field { name: "tags" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
		nested_type { name: "TagsEntry" options { map_entry: true }
			field { name: "key" number: 1 `+text+` } field { name: "value" number: 2 `+text+` } }
		nested_type { name: "Line" field { name: "sku" number: 1 `+text+` } }
		nested_type { name: "Note" field { name: "text" number: 1 `+text+` } }
	}`), &p); err != nil {
		log.Fatal(err)
	}
	file, err := protodesc.NewFile(&p, nil)
	if err != nil {
		log.Fatal(err)
	}
	return file.Messages().Get(0).Messages().ByName("Line")
}()

// line stands in for a generated message.
type line struct{ m *dynamicpb.Message }

func newLine(sku string) *line {
	l := &line{dynamicpb.NewMessage(lineType)}
	l.m.Set(lineType.Fields().Get(0), protoreflect.ValueOfString(sku))
	return l
}

func (l *line) ProtoReflect() protoreflect.Message {
	if l == nil {
		l = newLine("")
	}
	return reflected{l.m, l}
}

type reflected struct {
	protoreflect.Message
	of *line
}

func (r reflected) Interface() protoreflect.ProtoMessage { return r.of }
func (r reflected) Type() protoreflect.MessageType       { return reflectedType{r.Message.Type()} }
func (r reflected) ProtoMethods() *protoiface.Methods    { return nil }

type reflectedType struct{ protoreflect.MessageType }

func (reflectedType) New() protoreflect.Message { return newLine("").ProtoReflect() }
