package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// wireClass writes Wire: a table of the calls with a single response, and a nested class with a JSON
// codec for each type that the client uses.
func wireClass(out *source) error {
	a := loadAPI()
	used, err := a.usedTypes()
	if err != nil {
		return err
	}
	out.linef(header, javaPackage+".internal.wire")
	out.linef("import com.fasterxml.jackson.core.*;\nimport java.io.IOException;\nimport java.time.*;\nimport java.util.*;")
	out.linef("@org.jspecify.annotations.NullUnmarked\n@SuppressWarnings(\"all\")\npublic final class Wire {")
	out.linef("  static Method unary(String path) {\n    return switch (path) {")
	for _, request := range slices.Sorted(maps.Keys(a.calls)) {
		if call := a.calls[request]; !call.IsStreamingServer() {
			out.linef("      case %q -> %s;", path(call), newMethod(call))
		}
	}
	out.linef("      default -> null;\n    };\n  }")
	for _, name := range slices.Sorted(maps.Keys(used)) {
		switch d := a.types[name].(type) {
		case protoreflect.EnumDescriptor:
			enumClass(out, d)
		case protoreflect.MessageDescriptor:
			messageClass(out, d, a.calls[name])
		}
	}
	out.linef("}")
	return nil
}

func path(call protoreflect.MethodDescriptor) string {
	return fmt.Sprintf("%s/%s", call.Parent().Name(), call.Name())
}

// newMethod returns the expression that describes a call.
func newMethod(call protoreflect.MethodDescriptor) string {
	fields := call.Input().Fields()
	options, _ := call.Options().(*descriptorpb.MethodOptions)
	readOnly := options.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS
	return fmt.Sprintf("new Method(%q, %t, %t, %t)", path(call), fields.ByName("namespace") != nil, fields.ByName("request_id") != nil, readOnly)
}

// enumClass writes an enum without the common prefix of its constants. An unknown constant is read as UNSPECIFIED.
func enumClass(out *source, enum protoreflect.EnumDescriptor) {
	class, names := className(enum), constants(enum)
	prefix := strings.TrimSuffix(names[0], "UNSPECIFIED")
	var short []string
	for _, name := range names {
		short = append(short, strings.TrimPrefix(name, prefix))
	}
	out.linef("  public enum %s {\n    %s;", class, strings.Join(short, ", "))
	out.linef("    void write(JsonGenerator g) throws IOException { g.writeString(%q + name()); }", prefix)
	out.linef("    static %s read(JsonParser p) throws IOException {\n      return switch (p.getText()) {", class)
	for i, name := range names {
		out.linef("        case %q -> %s;", name, short[i])
	}
	out.linef("        default -> UNSPECIFIED;\n      };\n    }\n  }")
}

// messageClass writes the class of a message. call is nil unless the message is a request.
func messageClass(out *source, message protoreflect.MessageDescriptor, call protoreflect.MethodDescriptor) {
	class, fields := className(message), fieldsOf(message)
	if call == nil {
		out.linef("  public static final class %s extends Message {", class)
	} else {
		response := className(call.Output())
		out.linef("  public static final class %s extends Request<%s> {", class, response)
		out.linef("    private static final Method METHOD = %s;\n    public Method method() { return METHOD; }", newMethod(call))
		out.linef("    %s response(JsonParser p) throws IOException { return %[1]s.read(p); }", response)
	}
	for _, f := range fields {
		if inherited := call != nil && (f.Name() == "namespace" || f.Name() == "request_id"); !inherited {
			javaType, zero := f.declared()
			out.linef("    public %s %s = %s;", javaType, f.javaName(), zero)
			out.linef("    public %s %s(%s v) { %[2]s = v; return this; }", class, f.javaName(), javaType)
		}
	}
	out.linef("    void writeFields(JsonGenerator g) throws IOException {")
	for _, f := range fields {
		out.linef("      %s", f.writer())
	}
	out.linef("    }\n    public static %s read(JsonParser p) throws IOException {\n      var m = new %[1]s();", class)
	out.linef("      for (Json.beginObject(p); Json.nextField(p); ) {\n        switch (p.currentName()) {")
	for _, f := range fields {
		out.linef("          case %q -> %s", f.JSONName(), f.reader())
	}
	out.linef("          default -> p.skipChildren();\n        }\n      }\n      return m;\n    }\n  }")
}
