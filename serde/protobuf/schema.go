package protobuf

import (
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"github.com/jhump/protoreflect/v2/protoprint"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde/registry"
)

// Messages can be nested 31 levels deep in a schema, and 10,000 in a value. Deeper schemas are
// refused, and deeper values fail.

const schemaType = sr.TypeProtobuf

// standard is the folder of the files that every registry and every compiler has.
const standard = "google/protobuf/"

// schemaOf returns the text of a file, together with the files that it imports.
func schemaOf(file protoreflect.FileDescriptor) (s registry.Schema, err error) {
	printer := protoprint.Printer{Compact: true}
	s.Type = schemaType
	if s.Text, err = printer.PrintProtoToString(file); err != nil {
		return s, fmt.Errorf("print %s: %w", file.Path(), err)
	}
	for i := range file.Imports().Len() {
		if s.References, err = appendReference(s.References, file.Imports().Get(i)); err != nil {
			return s, err
		}
	}
	return s, nil
}

// appendReference appends the reference for an imported file, unless every registry has the file.
func appendReference(all []registry.Reference, file protoreflect.FileDescriptor) ([]registry.Reference, error) {
	if strings.HasPrefix(file.Path(), standard) {
		return all, nil
	}
	imported, err := schemaOf(file)
	return append(all, registry.Reference{Name: file.Path(), Schema: imported}), err
}

// fileOf parses a schema of a registry.
func fileOf(s registry.Schema) (protoreflect.FileDescriptor, error) {
	file, err := parse(mainFile, s, new(protoregistry.Files), true)
	if err != nil {
		file, err = parse(mainFile, s, new(protoregistry.Files), false)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", usertopic.ErrSchema, err)
	}
	return file, nil
}

// find returns the message with this name in a schema.
func find(s registry.Schema, name protoreflect.FullName) (protoreflect.MessageDescriptor, error) {
	file, err := fileOf(s)
	if err != nil {
		return nil, err
	}
	if m := within(file, name); m != nil {
		return m, nil
	}
	return nil, fmt.Errorf("the schema has no message %s", name)
}

// mainFile is used as the path of a schema, because the registry does not store its path.
const mainFile = "schema"

// parse parses a schema and its references, and adds them to files. An import that is missing is no
// error, because some registries do not list all references. Types from missing files are
// placeholders without fields. If strict is true, the rules of protoc hold.
func parse(
	path string, s registry.Schema, files *protoregistry.Files, strict bool,
) (protoreflect.FileDescriptor, error) {
	for _, ref := range s.References {
		if _, err := files.FindFileByPath(ref.Name); err == nil {
			continue // another schema imports the same file
		}
		if _, err := parse(ref.Name, ref.Schema, files, strict); err != nil {
			return nil, err
		}
	}
	descriptor, err := descriptorOf(path, s.Text, strict)
	if err != nil {
		return nil, err
	}
	file, err := protodesc.FileOptions{AllowUnresolvable: true}.New(descriptor, resolver{files})
	if err != nil {
		return nil, err
	}
	return file, files.RegisterFile(file)
}

func descriptorOf(path, text string, strict bool) (*descriptorpb.FileDescriptorProto, error) {
	if descriptor := serialized(text); descriptor != nil && !strict {
		descriptor.Name = &path
		return descriptor, nil
	}
	errs := reporter.NewHandler(nil)
	tree, err := parser.Parse(path, strings.NewReader(text), errs)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, strict, errs)
	if err != nil {
		return nil, err
	}
	if !strict {
		relax(parsed.FileDescriptorProto())
	}
	if _, err := options.InterpretUnlinkedOptions(parsed); err != nil {
		return nil, err
	}
	return parsed.FileDescriptorProto(), nil
}

// resolver finds imported files and types: in the references, and in the standard files of this
// program.
type resolver struct{ references *protoregistry.Files }

// FindFileByPath implements protodesc.Resolver.
func (r resolver) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if strings.HasPrefix(path, standard) {
		return protoregistry.GlobalFiles.FindFileByPath(path)
	}
	return r.references.FindFileByPath(path)
}

// FindDescriptorByName implements protodesc.Resolver.
func (r resolver) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if d, err := r.references.FindDescriptorByName(name); err == nil {
		return d, nil
	}
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err == nil && !strings.HasPrefix(d.ParentFile().Path(), standard) {
		return nil, protoregistry.NotFound
	}
	return d, err
}

// scope is a file or a message. Both can declare messages.
type scope interface {
	Messages() protoreflect.MessageDescriptors
}

// within returns the message with this name in a file or message, at any depth, or nil.
func within(in scope, name protoreflect.FullName) protoreflect.MessageDescriptor {
	for i := range in.Messages().Len() {
		m := in.Messages().Get(i)
		if m.FullName() == name {
			return m
		}
		if found := within(m, name); found != nil {
			return found
		}
	}
	return nil
}
