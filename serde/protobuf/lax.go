package protobuf

import (
	"encoding/base64"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// serialized returns the file whose descriptor a schema has in base64, or nil. Confluent's Python
// client registers that form. Confluent's registry turns it into text, but Apicurio keeps it.
func serialized(text string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	if b, err := base64.StdEncoding.DecodeString(text); err != nil || len(b) == 0 || proto.Unmarshal(b, file) != nil {
		return nil
	}
	return file
}

// relax removes from a file what a registry does not check, and what does not matter for the bytes
// of a message.
func relax(file *descriptorpb.FileDescriptorProto) {
	file.Service, file.Extension, file.WeakDependency, file.PublicDependency = nil, nil, nil, nil
	file.Dependency = slices.Compact(slices.Sorted(slices.Values(file.Dependency)))
	for i := range file.Dependency {
		file.PublicDependency = append(file.PublicDependency, int32(i))
	}
	relaxTypes(file.MessageType, file.EnumType)
}

func relaxTypes(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) {
	for _, e := range enums {
		e.Options, e.ReservedName, e.ReservedRange = nil, nil, nil
		e.Value = []*descriptorpb.EnumValueDescriptorProto{{Name: new("_" + e.GetName()), Number: new(int32(0))}}
	}
	for _, m := range messages {
		m.Extension, m.ExtensionRange, m.ReservedName, m.ReservedRange = nil, nil, nil, nil
		if m.Options != nil {
			// A repeated entry message has the bytes of a map. It stands in the text, so it has an index.
			dropOption(&m.Options.UninterpretedOption, "map_entry")
		}
		for _, f := range m.Field {
			if f.Options != nil {
				dropOption(&f.Options.UninterpretedOption, "default")
			}
		}
		relaxTypes(m.NestedType, m.EnumType)
	}
}

func dropOption(options *[]*descriptorpb.UninterpretedOption, name string) {
	*options = slices.DeleteFunc(*options, func(o *descriptorpb.UninterpretedOption) bool {
		return len(o.Name) == 1 && o.Name[0].GetNamePart() == name
	})
}
