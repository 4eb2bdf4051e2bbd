package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

const protoPackage = "conclave.v1"

// api has the declarations of the protos, by their names in Java.
type api struct {
	// types has the messages and the enums.
	types map[string]protoreflect.Descriptor
	// calls has each call under the name of its request.
	calls map[string]protoreflect.MethodDescriptor
}

func loadAPI() api {
	a := api{make(map[string]protoreflect.Descriptor), make(map[string]protoreflect.MethodDescriptor)}
	protoregistry.GlobalFiles.RangeFilesByPackage(protoPackage, func(file protoreflect.FileDescriptor) bool {
		a.declare(file.Messages(), file.Enums())
		for i := range file.Services().Len() {
			calls := file.Services().Get(i).Methods()
			for j := range calls.Len() {
				a.calls[className(calls.Get(j).Input())] = calls.Get(j)
			}
		}
		return true
	})
	return a
}

func (a api) declare(messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	for i := range enums.Len() {
		a.types[className(enums.Get(i))] = enums.Get(i)
	}
	for i := range messages.Len() {
		message := messages.Get(i)
		a.types[className(message)] = message
		a.declare(message.Messages(), message.Enums())
	}
}

var reference = regexp.MustCompile(`\bWire\.([A-Z]\w+)`)

// usedTypes returns the types that the client's sources name, and the types that those need.
// The client has no class for the rest of the API.
func (a api) usedTypes() (map[string]bool, error) {
	used, dir := make(map[string]bool), os.DirFS(sources)
	return used, fs.WalkDir(dir, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".java") {
			return err
		}
		text, err := fs.ReadFile(dir, path)
		if err != nil {
			return err
		}
		for _, match := range reference.FindAllStringSubmatch(string(text), -1) {
			if err := a.use(match[1], used); err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
		return nil
	})
}

// use adds a type to used, with the types of its fields and, for a request, its response.
func (a api) use(name string, used map[string]bool) error {
	if used[name] {
		return nil
	}
	if a.types[name] == nil {
		return fmt.Errorf("%s is not a message or an enum of the API, and has no codec", name)
	}
	used[name] = true
	message, ok := a.types[name].(protoreflect.MessageDescriptor)
	if !ok {
		return nil
	}
	for _, f := range fieldsOf(message) {
		if _, isScalar := scalars[f.protoType]; !isScalar {
			if err := a.use(f.protoType, used); err != nil {
				return err
			}
		}
	}
	if call := a.calls[name]; call != nil {
		return a.use(className(call.Output()), used)
	}
	return nil
}

// className returns the name in Java. The name of a nested type starts with the name of its parent.
func className(d protoreflect.Descriptor) string {
	if name, ok := strings.CutPrefix(string(d.FullName()), protoPackage+"."); ok {
		return strings.ReplaceAll(name, ".", "")
	}
	return string(d.FullName())
}

func constants(enum protoreflect.EnumDescriptor) (names []string) {
	for i := range enum.Values().Len() {
		names = append(names, string(enum.Values().Get(i).Name()))
	}
	return names
}
